// Provides esbuild and TypeScript. They are no devDependencies of the package, which `npm install --global` would leave out.
import { existsSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { node, npm } from "./system.mjs";

const build = join(node, "build");
const read = (...path) => JSON.parse(readFileSync(join(build, ...path, "package.json"), "utf8"));

/** Installs the tools in `node/build`, unless they are there. */
export function installTools() {
  const isInstalled = ([name, version]) => existsSync(join(build, "node_modules", name)) && read("node_modules", name).version === version;
  if (Object.entries(read().dependencies).every(isInstalled)) return;
  // The npm that runs `prepare` passes on its own settings. The tools' binaries are optional dependencies.
  npm(build, "ci", "--global=false", "--include=optional", "--ignore-scripts", "--loglevel=error");
}

/** Uses the tests' modules, which have the same tools, and the types of the frameworks. */
export function linkTestModules() {
  const modules = join(node, "node_modules");
  if (!existsSync(modules)) symlinkSync(join(node, "test/node_modules"), modules, "junction");
}
