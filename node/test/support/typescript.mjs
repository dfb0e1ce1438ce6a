// Runs the examples that are written in TypeScript.
import { transformSync } from "esbuild";
import { readExample } from "./manual.mjs";

/** Returns a file in `examples` without its types. */
export function compiledExample(path) {
  return transformSync(readExample(path), { loader: "ts" }).code;
}
