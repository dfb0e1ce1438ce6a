// Builds the page into a directory that any static host can serve. Needs the package's wasm build in `node/dist`.
//
//   node build.mjs FOLDER
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";

const here = import.meta.dirname;
const tools = createRequire(join(here, "../test/package.json"));
const { build } = tools("esbuild");

const FILES = ["index.html", "style.css", "icon.svg"];

/** Checks the types of the page and writes its files. */
export async function buildPage(folder) {
  const tsc = join(here, "../test/node_modules/typescript/bin/tsc");
  execFileSync(process.execPath, [tsc, "--pretty", "false", "--project", here], { stdio: "inherit" });
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  for (const file of FILES) cpSync(join(here, file), join(folder, file));
  await build({
    entryPoints: [join(here, "src/main.ts")], outfile: join(folder, "page.js"),
    alias: { "ratelimit-rs/wasm": join(here, "../dist/wasm.mjs") },
    bundle: true, minify: true, format: "iife", target: "es2022", charset: "utf8", logLevel: "warning",
  });
}

if (import.meta.main) {
  const [folder] = process.argv.slice(2);
  if (folder === undefined) throw new Error("usage: node build.mjs FOLDER");
  await buildPage(resolve(folder));
}
