// Provides esbuild and TypeScript. They are no devDependencies of the package, which `npm install --global` would leave out.
import { existsSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { node, npm } from "./system.mjs";

const read = (...path) => JSON.parse(readFileSync(join(...path, "package.json"), "utf8"));

/** @type {(name: "build" | "test") => void} Installs the tools of a directory in `node`, unless they are there. */
export function installTools(name) {
  const [directory, modules] = [join(node, name), join(node, name, "node_modules")];
  // An alias has the form `npm:NAME@VERSION`.
  const isInstalled = ([tool, version]) => existsSync(join(modules, tool)) && read(modules, tool).version === version.split("@").at(-1);
  const { dependencies, devDependencies } = read(directory);
  if (Object.entries({ ...dependencies, ...devDependencies }).every(isInstalled)) return;
  // The npm that runs `prepare` passes on its own settings. The tools' binaries are optional dependencies.
  npm(directory, "ci", "--global=false", "--include=dev", "--include=optional", "--ignore-scripts", "--loglevel=error");
}

/** Uses the tests' modules, which have the same tools, and the types of the frameworks. */
export function linkTestModules() {
  const modules = join(node, "node_modules");
  if (!existsSync(modules)) symlinkSync(join(node, "test/node_modules"), modules, "junction");
}
