// Workers for tests: bundled with the settings of Wrangler, and run in workerd.
import { build } from "esbuild";
import { basename, join } from "node:path";
import { convertV4MiniflareOptions, Miniflare } from "miniflare";

/** The flat options are shorter than Miniflare's own. Without `cf: false`, it would download the values of `request.cf`. */
const optionsFor = (settings) => convertV4MiniflareOptions({ host: "127.0.0.1", port: 0, cf: false, ...settings });

/** Starts workerd on a free loopback port. `settings` are Miniflare's flat options, of which it ignores unknown ones. */
export const startMiniflare = (settings) => new Miniflare(optionsFor(settings));

/** Returns the modules of a worker, the main one first. */
export async function bundleWorker(contents, { conditions = [], minify = false, resolveDir = import.meta.dirname } = {}) {
  const { outputFiles } = await build({
    stdin: { contents, resolveDir }, outfile: join(import.meta.dirname, "worker.mjs"), write: false,
    bundle: true, format: "esm", conditions: ["workerd", "worker", "browser", ...conditions], loader: { ".wasm": "copy" },
    external: ["cloudflare:*"], logLevel: "warning", minify,
  });
  return modulesOf(outputFiles);
}

/** Converts esbuild's output files to modules, the main one first. */
export function modulesOf(outputFiles) {
  const typed = (ending, type) => outputFiles
    .filter(({ path }) => path.endsWith(ending))
    .map(({ path, contents }) => ({ type, path: basename(path), contents }));
  return [...typed(".mjs", "ESModule"), ...typed(".wasm", "CompiledWasm")];
}

/** Starts a worker, which ends with the test. `settings` are those of `startMiniflare`. */
export async function startWorker(context, program, { conditions, ...settings } = {}) {
  const modules = await bundleWorker(program, { conditions });
  const all = { modules, compatibilityDate: "2026-04-01", ...settings };
  const miniflare = startMiniflare(all);
  context.after(() => miniflare.dispose());
  const url = await miniflare.ready;
  const fetch = (path, options) => miniflare.dispatchFetch(`http://worker${path}`, options);
  return {
    url,
    fetch,
    async json(path, options) {
      const response = await fetch(path, options);
      if (!response.ok) throw new Error(await response.text());
      return response.json();
    },
    /** Ends the process of workerd, and starts a new one. */
    restart: () => miniflare.setOptions(optionsFor(all)),
  };
}
