// Node.js and Bun use the native addon, or WebAssembly if it is not installed.
import module from "../../dist/ratelimit.wasm";
import { platform } from "../engine/engine.js";
import { addonPackages, copiedByEsbuild, findAddon, installAdvice, loadersFromBundle } from "../loader/find-addon.js";
import { useAddon } from "../loader/native.js";
import { warn } from "../engine/warning.js";
import { useWasm } from "../loader/wasm.js";

export * from "../index.js";
export { default } from "../index.js";

declare const require: (name: string) => unknown;

/** Exposes the addon's name only to tools that can handle it: see `addonFiles` in `build/bundle-core.mjs`. */
function named(): unknown {
  try {
    const { addon, errors = [] } = require("#addon") as { addon?: unknown; errors?: unknown[] };
    return addon ?? copiedByEsbuild(errors);
  } catch {
    // The catch clause also keeps bundlers that cannot resolve `#addon` from failing.
    return undefined;
  }
}

try {
  useAddon(findAddon([named, ...addonPackages().map((name) => () => require(name)), ...loadersFromBundle()]));
} catch (error) {
  const why = error instanceof Error ? error.message.split("\n")[0] : String(error);
  const effect = "uses WebAssembly, which gives the same results but is slower";
  warn({ code: "native_unavailable", message: `ratelimit-rs found no native addon and ${effect}: ${why}` });
  platform.advice =
    `which was not found (${why}). ${installAdvice((name) => require(name))}, and keep it out of bundles: ` +
    '--external:ratelimit-rs in esbuild, externals in webpack, serverExternalPackages: ["ratelimit-rs"] in Next. ' +
    "Or bundle it, with esbuild by --loader:.node=copy --conditions=ratelimit-addon, or copy ratelimit.node beside the bundle" +
    ", or run ratelimit-rs-copy on the build's directory, as for SvelteKit";
  useWasm(module);
}
