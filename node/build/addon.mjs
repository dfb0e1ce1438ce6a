// Builds the native addon.
import { join } from "node:path";
import { addTarget, missingTarget } from "./rust.mjs";
import { run, target } from "./system.mjs";

/** @type {(os: string) => string} Returns the name of the file that cargo writes. */
export const libraryName = (os) => ({ darwin: "libratelimit_node.dylib", win32: "ratelimit_node.dll" })[os] ?? "libratelimit_node.so";

/**
 * Builds the addon and returns its path.
 * @param {import("./platforms.mjs").Platform} platform
 * @param {string | undefined} triple The Rust target, if it is not the toolchain's default.
 */
export function buildAddon(platform, triple) {
  if (triple !== undefined && !addTarget(triple)) throw missingTarget(triple);
  // On musl Rust links statically by default, and then cannot produce a shared library.
  const env = platform.libc === "musl" ? { RUSTFLAGS: `${process.env.RUSTFLAGS ?? ""} -C target-feature=-crt-static` } : {};
  const where = ["--target-dir", target, ...(triple === undefined ? [] : ["--target", triple])];
  run("cargo", ["build", "--locked", "--release", "--package", "ratelimit-node", ...where], { env });
  return join(target, triple ?? "", "release", libraryName(platform.os));
}
