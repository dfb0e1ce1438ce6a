// Compares this package with the libraries that it replaces: on generated applications, and on the guide's ports and rows.
import { cpSync, existsSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";

/** Each peer's file, and its number of seeds by default. */
const PEERS = {
  "express-rate-limit": ["./express.mjs", 90],
  "@fastify/rate-limit": ["./fastify.mjs", 140],
  "@nestjs/throttler": ["./nest.mjs", 70],
};
const MAX_REPORTS = 3;

function exit(message) {
  console.error(`${message}\nusage: run.mjs [--seeds N] [--first N] [PEER...]`);
  process.exit(2);
}

function integer(option, text, least) {
  if (!/^\d+$/.test(text) || Number(text) < least) exit(`--${option} is "${text}", must be an integer from ${least}`);
  return Number(text);
}

/** Copies the built package. Through a link, it would load another copy of Nest than the applications do. */
function installPackage() {
  const built = join(import.meta.dirname, "../../../node/test/node_modules/ratelimit-rs");
  const modules = join(import.meta.dirname, "node_modules");
  if (!existsSync(built)) exit("the package is not built. Run `make build-npm`");
  if (!existsSync(modules)) exit("the peers are not installed. Run `npm ci` in tests/peers/javascript");
  const copy = join(modules, "ratelimit-rs");
  const addon = join(built, "dist/node_modules");
  rmSync(copy, { recursive: true, force: true });
  cpSync(built, copy, { recursive: true, filter: (path) => path !== addon });
  symlinkSync(addon, join(copy, "dist/node_modules"), "junction");
}

const options = { seeds: { type: "string" }, first: { type: "string", default: "0" } };
const { values, positionals } = parseArgs({ options, allowPositionals: true });
const first = integer("first", values.first, 0);
const seeds = values.seeds === undefined ? undefined : integer("seeds", values.seeds, 1);

installPackage();
const { compare, scenarioOf, shrink } = await import("./compare.mjs");
const { comparePort, PORTS } = await import("./ports.mjs");
const { compareRow } = await import("./rows/compare.mjs");
const { ROWS } = await import("./rows/table.mjs");

const known = [...Object.keys(PEERS), ...Object.keys(ROWS)];
const names = positionals.length > 0 ? positionals : known;
for (const name of names) {
  if (!known.includes(name)) exit(`PEER is "${name}", must be one of ${known.join(", ")}`);
}
const namesIn = (table) => names.filter((name) => Object.hasOwn(table, name));

let passed = 0;
let failed = 0;
for (const name of namesIn(PEERS)) {
  const [file, defaultSeeds] = PEERS[name];
  const peer = await import(file);
  const count = seeds ?? defaultSeeds;
  let differing = 0;
  let denials = 0;
  let accepted = 0;
  for (let seed = first; seed < first + count; seed++) {
    const scenario = scenarioOf(peer, seed);
    const result = await compare(peer, scenario);
    denials += result.denials;
    accepted += result.accepted;
    if (result.difference === undefined) continue;
    differing += 1;
    if (differing > MAX_REPORTS) continue;
    const smallest = await shrink(peer, scenario);
    const { difference } = await compare(peer, smallest);
    console.log(`FAILED --first ${seed} --seeds 1 ${name}\n  ${JSON.stringify(smallest)}\n  ${difference}`);
  }
  const totals = `${denials} denials and ${accepted} accepted differences`;
  console.log(`${name}: ${count - differing} of ${count} applications agree, with ${totals}`);
  if (count >= 10 && denials === 0) throw new Error(`${name} denied nothing, so the comparison proves nothing`);
  passed += count - differing;
  failed += differing;
}

async function compareTable(table, compareEntry, noun) {
  for (const name of namesIn(table)) {
    let agreeing = 0;
    for (const entry of table[name]) {
      const difference = await compareEntry(entry);
      if (difference === undefined) agreeing += 1;
      else console.log(`FAILED ${name}, ${entry.name}: ${difference}`);
    }
    console.log(`${name}: ${agreeing} of ${table[name].length} ${noun} of the guide agree`);
    passed += agreeing;
    failed += table[name].length - agreeing;
  }
}

await compareTable(PORTS, comparePort, "ports");
// The rows come last, because they replace the clock that compare.mjs has set.
await compareTable(ROWS, compareRow, "rows");
console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed > 0 ? 1 : 0;
