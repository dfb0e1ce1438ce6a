// What the builds of `node/dist` have in common.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { SCOPE } from "./platforms.mjs";
import { manifest, node } from "./system.mjs";

/** @typedef {"esm" | "cjs"} Format */

export const src = join(node, "src");
export const dist = join(node, "dist");

export const define = { VERSION: JSON.stringify(manifest.version), ADDON_SCOPE: JSON.stringify(SCOPE) };

export const COMMON = {
  bundle: true,
  target: "es2022",
  platform: "neutral",
  charset: "utf8",
  logLevel: "warning",
  define,
};

/** @type {Record<Format, string>} */
export const EXTENSIONS = { esm: ".mjs", cjs: ".cjs" };

/** Imports the bundle that was just written, to list its exports. On Windows `import()` rejects a path. */
export const importBuilt = () => import(pathToFileURL(join(dist, "wasm.mjs")).href);

/** @type {(file: string, change: (code: string) => string) => void} Changes a file in `dist`. */
export function rewrite(file, change) {
  writeFileSync(join(dist, file), change(readFileSync(join(dist, file), "utf8")));
}

/** @type {(file: string) => void} esbuild keeps the comments of methods, which Wrangler would upload. */
export function removeComments(file) {
  rewrite(file, (code) => code.replace(/^ *\/\*\*[\s\S]*?\*\/\n/gm, ""));
}

/** For the files that Node.js loads. A single character beyond Latin-1 would double the size of a source in memory. */
export const FOR_NODE = { charset: "ascii" };

/** Returns a replacement for `internal.ts` that takes its exports from the package by name, and so from the program's own engine. */
export async function internalByName() {
  const { internal } = await importBuilt();
  return `import { internal } from "ratelimit-rs"; export const { ${Object.keys(internal).join(", ")} } = internal;`;
}

/** @type {(format: Format) => import("esbuild").Plugin} Resolves `internal.ts` to the file that has that replacement. */
export const internalFor = (format) => ({
  name: "internal",
  setup(build) {
    const path = format === "esm" ? "#internal" : "../web/internal.cjs";
    build.onResolve({ filter: /\/internal\.js$/ }, () => ({ path, external: true }));
  },
});
