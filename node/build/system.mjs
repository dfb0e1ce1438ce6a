// The project's directories, and how the build runs other programs. It uses no shell tool, so that it runs on Windows.
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

export const node = dirname(dirname(fileURLToPath(import.meta.url)));
export const root = dirname(node);
export const target = resolve(root, process.env.CARGO_TARGET_DIR ?? "target");
export const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

/** A failure that the user can fix. It is printed without a stack trace. */
export class BuildError extends Error {}

/**
 * Runs a program, and throws if it fails.
 * @param {string} program
 * @param {string[]} args
 * @param {{ cwd?: string, env?: Record<string, string>, shell?: boolean }} options `env` adds to the environment.
 */
export function run(program, args, { env, ...options } = {}) {
  const { status, signal, error } = spawnSync(program, args, { cwd: root, stdio: "inherit", env: { ...process.env, ...env }, ...options });
  if (status !== 0) throw new BuildError(`${[program, ...args].join(" ")} failed: ${error?.message ?? signal ?? `exit status ${status}`}`);
}

/** @type {(program: string, ...args: string[]) => string | undefined} Returns the output, unless the program is missing or fails. */
export function output(program, ...args) {
  const { status, stdout } = spawnSync(program, args, { cwd: root, encoding: "utf8" });
  return status === 0 ? stdout.trim() : undefined;
}

/** @type {(cwd: string, ...args: string[]) => void} On Windows npm is a batch file, so the arguments must need no quoting. */
export function npm(cwd, ...args) {
  if (process.platform === "win32") run(["npm", ...args].join(" "), [], { cwd, shell: true });
  else run("npm", args, { cwd });
}

/** @type {(directory: string) => void} Creates a directory, or empties it. */
export function empty(directory) {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
}
