// Runs the examples of the migration guide.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";

const root = join(import.meta.dirname, "../../..");
const guide = readFileSync(join(root, "docs/guides/migrating-javascript.md"), "utf8");
// Nest's examples have decorators. The package's own tests install the compiler.
const { transformSync } = createRequire(join(root, "node/test/package.json"))("esbuild");
const FENCES = { before: "javascript|typescript", after: "js|ts" };
let files = 0;

/** Returns what the pattern's first group finds in the section for a library. */
export function quoted(library, pattern) {
  const section = guide.split(`\n## Coming from ${library}\n`)[1].split("\n## ")[0];
  const found = pattern.exec(section);
  if (found === null) throw new Error(`the section for ${library} has no ${pattern}`);
  return found[1];
}

/** Runs a library's example of a stage, with each key of `edits` replaced by its value. Returns the value of `name`. */
export async function runExample(library, stage, edits, name) {
  let code = quoted(library, new RegExp(`^\`\`\`(?:${FENCES[stage]})\n(.*?)^\`\`\`$`, "ms"));
  for (const [old, replacement] of Object.entries(edits)) {
    if (!code.includes(old)) throw new Error(`the example for ${library} has no ${old}`);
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
