#!/usr/bin/env node
// Copies this package and its addons into a server's build output, for frameworks whose builds leave addons behind.
import { cpSync, existsSync, realpathSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, relative } from "node:path";
import { addonPackages, installAdvice } from "../loader/find-addon.js";

const USAGE = `usage: ratelimit-rs-copy DIRECTORY

Copies ratelimit-rs and its native addon to DIRECTORY/node_modules, so that a build runs without the project's packages.
DIRECTORY contains the server's entry file. Run it after each build: vite build && ratelimit-rs-copy build`;

const require = createRequire(import.meta.url);

function exit(problem: string): never {
  console.error(`ratelimit-rs-copy: ${problem}`);
  process.exit(2);
}

/** Returns the package's directory, or `undefined` if it is not installed. */
function directoryOf(name: string): string | undefined {
  try {
    return dirname(require.resolve(`${name}/package.json`));
  } catch {
    return undefined;
  }
}

function copy(name: string, output: string): void {
  const [from, to] = [directoryOf(name) as string, join(output, "node_modules", name)];
  if (existsSync(to) && realpathSync(to) === from) exit(`DIRECTORY is "${output}", the project itself, must be its build output`);
  cpSync(from, to, { recursive: true, dereference: true, filter: (file) => relative(from, file) !== "node_modules" });
}

function main([output, ...others]: string[]): void {
  if (output === "--help" || output === "-h") return console.log(USAGE);
  if (output === undefined || others.length > 0) exit(`give one directory\n${USAGE}`);
  if (!statSync(output, { throwIfNoEntry: false })?.isDirectory()) exit(`DIRECTORY is "${output}", must be a directory. Build first`);
  const { name, optionalDependencies = {} } = require("ratelimit-rs/package.json");
  // A package that was built from source contains its addon.
  const containsAddon = existsSync(new URL("./node_modules", import.meta.url));
  // All that are installed, because the build may run on another platform than this one. The project may also have
  // installed one itself.
  const addons = containsAddon ? [] : [...new Set([...Object.keys(optionalDependencies), ...addonPackages()])].filter(directoryOf);
  if (addons.length === 0 && !containsAddon) exit(`no native addon is installed. ${installAdvice(require)}`);
  for (const each of [name, ...addons]) copy(each, output);
  console.log(`Copied ${[name, ...addons].join(", ")} to ${join(output, "node_modules")}`);
}

main(process.argv.slice(2));
