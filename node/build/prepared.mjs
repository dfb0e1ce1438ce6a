// Tells whether the package in the repository's root is up to date. npm runs `prepare` twice for one install from git.
import { readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./system.mjs";

const SOURCES = ["package.json", "Cargo.toml", "Cargo.lock", "core", "stores", "bindings", "node/src", "node/build"];
const NOT_SOURCES = ["node_modules", "target"];

/** npm does not pack a file of this name. */
const STAMP = join(root, "dist/.npmignore");

/** @type {(path: string, timeMs: number) => boolean} */
function changedAfter(path, timeMs) {
  const stats = statSync(path);
  const names = stats.isDirectory() ? readdirSync(path).filter((name) => !NOT_SOURCES.includes(name)) : [];
  return stats.mtimeMs > timeMs || names.some((name) => changedAfter(join(path, name), timeMs));
}

export function isPrepared() {
  const stamp = statSync(STAMP, { throwIfNoEntry: false });
  return stamp !== undefined && !SOURCES.some((source) => changedAfter(join(root, source), stamp.mtimeMs));
}

export const markPrepared = () => writeFileSync(STAMP, "");
