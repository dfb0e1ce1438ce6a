// Takes policy strings and expressions from the migration guides, so that a comparison fails when its row changes.
import { checkAll, consumeAll } from "ratelimit-rs";
import { readManual } from "../../../../node/test/support/manual.mjs";
import { sectionFor } from "../guide.mjs";

const AsyncFunction = (async () => {}).constructor;

export const FLEXIBLE = sectionFor("rate-limiter-flexible");
export const BOTTLENECK = sectionFor("bottleneck");
export const P_QUEUE = sectionFor("p-throttle or p-queue");
export const LIMITER = sectionFor("limiter");
export const UPSTASH = sectionFor("Upstash");
export const STORE_FAILURES = readManual("docs/guides/migrating.md", "When the store fails");

/** Runs statements, which can use these names and the functions that the rows mention. */
export function execute(code, names = {}) {
  const scope = { checkAll, consumeAll, ...names };
  return new AsyncFunction(...Object.keys(scope), code)(...Object.values(scope));
}

/** Does the same for an expression, and resolves to its value. */
export const evaluate = (code, names) => execute(`return ${code}`, names);

/** Returns the inline code of the only row whose first cell contains `marker`: the peer's, and ours from the last cell. */
export function rowOf(section, marker) {
  const rows = section.rows().filter(([first]) => first.includes(marker));
  if (rows.length !== 1) throw new Error(`${section.name}: expected one row with ${marker}, found ${rows.length}`);
  const codeIn = (cell) => [...cell.matchAll(/`(.+?)`/g)].map((match) => match[1]);
  return { theirs: codeIn(rows[0][0]), ours: codeIn(rows[0].at(-1)) };
}

/** Evaluates our code in a row: by default the first, which is usually a policy string. */
export function oursIn(section, marker, index = 0, names = {}) {
  const code = rowOf(section, marker).ours[index];
  if (code === undefined) throw new Error(`${section.name}: the row with ${marker} has too little code`);
  return evaluate(code, names);
}

/** Returns the policy string of a section's example. */
export function examplePolicy(section) {
  return /new Limiter\("(.+?)"/.exec(section.block())[1];
}
