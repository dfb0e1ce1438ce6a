// Stops a build with an older Node.js or Rust than the manifests require. npm only warns about `engines`.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { versionField } from "./rust.mjs";
import { BuildError, manifest, root } from "./system.mjs";

/** @type {(name: string, version: string, minimum: string, remedy: string) => void} */
function requireVersion(name, version, minimum, remedy) {
  if (version.localeCompare(minimum, "en", { numeric: true }) >= 0) return;
  throw new BuildError(`${name} is ${version}, must be ${minimum} or later. ${remedy}`);
}

export function requireNode() {
  const minimum = manifest.engines.node.replace(">=", "");
  requireVersion("Node.js", process.versions.node, minimum, "Install it from https://nodejs.org");
}

export function requireRust() {
  const minimum = readFileSync(join(root, "Cargo.toml"), "utf8").match(/^rust-version = "(.+)"/m)[1];
  requireVersion("Rust", versionField("release"), minimum, "Run `rustup update`, or install it from https://rustup.rs");
}
