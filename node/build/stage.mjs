// Lays out the packages. A release has the main one, and one with the addon for each platform. A build from source has both
// in one package, which needs no registry.
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PLATFORMS, platformName } from "./platforms.mjs";
import { empty, manifest, node } from "./system.mjs";

/** @typedef {{ platform: import("./platforms.mjs").Platform, library: string }} Addon */

/** @type {(directory: string) => void} Writes the main package. */
export function stagePackage(directory) {
  empty(directory);
  for (const file of manifest.files.filter((file) => existsSync(join(node, file)))) {
    cpSync(join(node, file), join(directory, file), { recursive: true, dereference: true });
  }
  const optionalDependencies = Object.fromEntries(PLATFORMS.map((each) => [platformName(each), manifest.version]));
  write(directory, { ...manifest, optionalDependencies });
}

/** @type {(directory: string, addon: Addon) => void} Writes the package of an addon. */
export function stageAddon(directory, { platform, library }) {
  empty(directory);
  const { os, cpu, libc } = platform;
  cpSync(library, join(directory, "ratelimit.node"));
  cpSync(join(node, "LICENSE-THIRD-PARTY"), join(directory, "LICENSE-THIRD-PARTY"), { dereference: true });
  const { version, license, engines } = manifest;
  const description = `The native addon of ${manifest.name} for ${os} ${cpu}`;
  const where = { os: [os], cpu: [cpu], ...(libc === undefined ? {} : { libc: [libc] }) };
  const name = platformName(platform);
  const files = ["ratelimit.node", "LICENSE-THIRD-PARTY"];
  write(directory, { name, version, description, license, engines, ...where, main: files[0], files });
}

/** @type {(directory: string, addon: Addon) => void} Writes the main package with an addon inside. Other platforms use WebAssembly. */
export function stageWhole(directory, addon) {
  stagePackage(directory);
  const name = platformName(addon.platform);
  const inner = join(directory, "node_modules", name);
  stageAddon(inner, addon);
  const { os, cpu, libc, ...anywhere } = JSON.parse(readFileSync(join(inner, "package.json"), "utf8"));
  write(inner, anywhere);
  write(directory, { ...manifest, dependencies: { [name]: manifest.version }, bundleDependencies: [name] });
}

function write(directory, contents) {
  writeFileSync(join(directory, "package.json"), `${JSON.stringify(contents, null, 2)}\n`);
}
