// Empty projects with only this package, packed and installed by npm.
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { archives } from "./archives.mjs";

export { archives };

const run = promisify(execFile);
const NPM = process.platform === "win32" ? "npm.cmd" : "npm";
export const modules = join(import.meta.dirname, "node_modules");

const root = mkdtempSync(join(tmpdir(), "ratelimit-packages-"));
process.on("exit", () => rmSync(root, { recursive: true, force: true }));

let projects = 0;

/** Makes a project with these files and archives, and returns how to run programs in it. */
export async function project(files, installed = [archives.whole], settings = {}) {
  const folder = join(root, `project-${(projects += 1)}`);
  mkdirSync(folder);
  writeFileSync(join(folder, "package.json"), JSON.stringify({ name: "empty", private: true, ...settings }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const npm = (...args) => run(NPM, [...args, "--offline", "--no-audit", "--no-fund"], { cwd: folder });
  // The published package names the addons of all platforms, which only a registry has.
  await npm("install", ...installed, ...(installed.includes(archives.package) ? ["--omit=optional"] : []));
  return { folder, npm, node: (...args) => run(process.execPath, args, { cwd: folder }) };
}
