// Runs the examples of the migration guide.
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { readManual } from "../../../node/test/support/manual.mjs";

const root = join(import.meta.dirname, "../../..");
// Nest's examples have decorators. The package's own tests install the compiler.
const { transformSync } = createRequire(join(root, "node/test/package.json"))("esbuild");
const LANGUAGES = { before: ["javascript", "typescript"], after: ["js", "ts"] };
let files = 0;

export const sectionFor = (library) => readManual("docs/guides/migrating-javascript.md", `Coming from ${library}`);

/** Runs a library's example of a stage, with each key of `edits` replaced by its value. Returns the value of `name`. */
export function runExample(library, stage, edits, name) {
  const section =
    stage === "before" ? readManual("tests/peers/before.md", `Coming from ${library}`) : sectionFor(library);
  return runSection(section, stage, edits, name);
}

/** Does the same for a section of any page. */
export async function runSection(section, stage, edits, name) {
  let [code] = section.blocks(LANGUAGES[stage]);
  for (const [old, replacement] of Object.entries(edits)) {
    if (!code.includes(old)) throw new Error(`${section.name}: the example has no ${old}`);
    code = code.replace(old, replacement);
  }
  const options = { loader: "ts", tsconfigRaw: { compilerOptions: { experimentalDecorators: true } } };
  const program = transformSync(`${code}\nexport default ${name};`, options).code;

  // Only a file below this directory can import the peers.
  const directory = join(import.meta.dirname, "node_modules/.ports");
  files += 1;
  const file = join(directory, `${process.pid}-${files}.mjs`);
  mkdirSync(directory, { recursive: true });
  writeFileSync(file, program);
  try {
    return (await import(pathToFileURL(file))).default;
  } finally {
    rmSync(file);
  }
}
