// The WebAssembly files of the installed package, as workers get them.
import { readFileSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";

const dist = join(import.meta.dirname, "../node_modules/ratelimit-rs/dist");

/** As modules of Miniflare. */
export const wasmModules = readdirSync(dist)
  .filter((path) => path.endsWith(".wasm"))
  .map((path) => ({ type: "CompiledWasm", path, contents: readFileSync(join(dist, path)) }));

/** Replaces each import by a compiled module, as the bundlers of Vercel's edge runtime do. */
export const compiled = {
  name: "compiled",
  setup(build) {
    build.onResolve({ filter: /\.wasm\?module$/ }, ({ path }) => ({ path: basename(path, "?module"), namespace: "compiled" }));
    build.onLoad({ filter: /.*/, namespace: "compiled" }, ({ path }) => ({ contents: `export default compiled["${path}"];` }));
  },
};

/** Gives these modules to an edge runtime. They must belong to its own realm. */
export function compileFor(runtime) {
  const Module = runtime.evaluate("WebAssembly.Module");
  runtime.context.compiled = Object.fromEntries(wasmModules.map(({ path, contents }) => [path, new Module(contents)]));
}
