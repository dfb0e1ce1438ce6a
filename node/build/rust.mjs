// Finds the Rust toolchain and its targets.
import { existsSync } from "node:fs";
import { BuildError, output } from "./system.mjs";

/** @type {() => string} Returns the target that the toolchain builds for by default. Throws without Rust. */
export function hostTarget() {
  const host = output("cargo", "--version", "--verbose")?.match(/^host: (.*)/m)?.[1];
  if (host === undefined) {
    throw new BuildError("building from source needs Rust, but `cargo --version` fails. Install Rust from https://rustup.rs and open a new terminal");
  }
  return host;
}

/** @type {(triple: string) => boolean} */
export const hasTarget = (triple) => existsSync(output("rustc", "--print", "target-libdir", "--target", triple) ?? "");

/** @type {(triple: string) => boolean} Installs a missing target with rustup. Returns whether the target is there now. */
export function addTarget(triple) {
  if (hasTarget(triple)) return true;
  console.error(`rustup target add ${triple}`);
  output("rustup", "target", "add", triple);
  return hasTarget(triple);
}

/** @type {(triple: string) => BuildError} */
export const missingTarget = (triple) =>
  new BuildError(`the Rust target ${triple} is missing. Run \`rustup target add ${triple}\`, or install your system's package for it`);
