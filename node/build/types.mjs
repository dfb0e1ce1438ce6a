// Writes the type declarations in `node/dist/types`.
import { cpSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { node, run } from "./system.mjs";

/** @type {(isChecked: boolean) => void} A type check needs the types of the frameworks. The declarations need only those of Node.js. */
export function writeTypes(isChecked) {
  const tsc = join(dirname(createRequire(import.meta.url).resolve("typescript/package.json")), "bin/tsc");
  const flags = ["--pretty", "false", ...(isChecked ? [] : ["--noCheck", "--typeRoots", join(node, "build/node_modules/@types")])];
  for (const project of [".", "build/tsconfig.web.json", "src/metrics"]) run(process.execPath, [tsc, ...flags, "--project", join(node, project)]);
  // Both module systems have the same declarations. The package.json beside them says which system it is.
  const types = join(node, "dist/types");
  cpSync(join(types, "esm"), join(types, "cjs"), { recursive: true });
  for (const [directory, type] of [["esm", "module"], ["cjs", "commonjs"]]) {
    writeFileSync(join(types, directory, "package.json"), `{ "type": "${type}" }\n`);
  }
}
