// Bundles the subpaths that are not middleware: the metrics exporters, the test helpers and concurrency limits.
import { basename, join } from "node:path";
import { build } from "esbuild";
import { COMMON, define, dist, EXTENSIONS, internalByName, internalFor, src } from "./esbuild.mjs";

/** @typedef {import("./esbuild.mjs").Format} Format */

/** @type {(format: Format) => Promise<unknown>} Writes the file that `internalFor` resolves to. */
async function bundleInternal(format) {
  const stdin = { contents: await internalByName() };
  return build({
    ...COMMON,
    format,
    stdin,
    outfile: join(dist, `web/internal${EXTENSIONS[format]}`),
    external: ["ratelimit-rs"],
  });
}

/** @type {(format: Format) => Promise<unknown>} */
function bundleExporters(format) {
  const isEsm = format === "esm";
  const files = ["prometheus.ts", "opentelemetry.ts", ...(isEsm ? [] : ["required.cts"])];
  return build({
    ...COMMON,
    format,
    entryPoints: files.map((file) => join(src, "metrics", file)),
    outdir: join(dist, "metrics"),
    outExtension: { ".js": EXTENSIONS[format] },
    packages: "external",
    external: ["./required.cjs"],
    plugins: [internalFor(format)],
    define: isEsm ? define : { ...define, "import.meta.url": "__filename" },
  });
}

/** @type {(name: string, format: Format) => Promise<unknown>} Bundles an entry point that has its own parts of the WebAssembly. */
function bundleWithParts(name, format) {
  const outside = {
    name: "outside",
    setup(build) {
      const helpers = format === "esm" ? "#test-helpers" : "../joined/common.cjs";
      build.onResolve({ filter: /\/web\/limit\/testing\.js$/ }, () => ({ path: helpers, external: true }));
      if (format === "esm")
        build.onResolve({ filter: /\.wasm$/ }, ({ path }) => ({
          path: `#part/${basename(path, ".wasm")}`,
          external: true,
        }));
    },
  };
  return build({
    ...COMMON,
    format,
    entryPoints: [join(src, name, "index.ts")],
    outfile: join(dist, name, `index${EXTENSIONS[format]}`),
    loader: { ".wasm": "base64" },
    plugins: [internalFor(format), outside],
  });
}

export async function bundleSubpaths() {
  for (const format of ["esm", "cjs"]) {
    await Promise.all([
      bundleInternal(format),
      bundleExporters(format),
      bundleWithParts("testing", format),
      bundleWithParts("concurrency", format),
    ]);
  }
}
