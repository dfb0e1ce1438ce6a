#!/usr/bin/env node
// The command `ratelimit`, from the native addon or as WebAssembly. Both are the same program.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { addonPackages, findAddon } from "./find-addon.js";
import type { Addon } from "./native.js";

declare const process: {
  readonly argv: string[];
  readonly env: Record<string, string>;
  exitCode: number;
  cwd(): string;
};

const args = ["ratelimit-rs", ...process.argv.slice(2)];

function addon(): Addon | undefined {
  try {
    return findAddon(addonPackages().map((name) => () => createRequire(import.meta.url)(name)));
  } catch {
    return undefined;
  }
}

/** Runs the command as WebAssembly, with access to the files and streams of this machine. */
async function inWasm(): Promise<number> {
  // Node.js warns that WASI is experimental. The output of the command must not contain that.
  const { emitWarning } = process as unknown as { emitWarning: () => void };
  Object.assign(process, { emitWarning: () => {} });
  const { WASI } = await import("node:wasi");
  Object.assign(process, { emitWarning });
  // One folder, and the current one in PWD. WASI's library finds no file if there are two, and knows no drives.
  const preopens = { "/": "/" };
  const env = { ...process.env, PWD: process.cwd().replace(/^[A-Za-z]:/, "").replaceAll("\\", "/") };
  const wasi = new WASI({ version: "preview1", args, env, preopens, returnOnExit: true });
  const module = await WebAssembly.compile(readFileSync(new URL("./command.wasm", import.meta.url)));
  const instance = await WebAssembly.instantiate(module, wasi.getImportObject() as WebAssembly.Imports);
  return wasi.start(instance);
}

const native = addon();
process.exitCode = native === undefined ? await inWasm() : native.command(args);
