// What `make build-npm-archives` packs for the tests.
import { join } from "node:path";
import { addonPackage, here } from "../../build/platforms.mjs";
import { manifest, node, run, target } from "../../build/system.mjs";

export const packed = join(target, "npm-tests");

/** The archive of `make npm`, and the two that are published. */
export const archives = {
  whole: join(packed, "whole", `${manifest.name}-${manifest.version}.tgz`),
  package: join(packed, `${manifest.name}-${manifest.version}.tgz`),
  addon: join(packed, `${addonPackage(here).slice(1).replace("/", "-")}-${manifest.version}.tgz`),
};

/** Packs what is built as `make npm` does, with an addon that does not load here. Returns the archive. */
export function archiveForOtherPlatform() {
  const directory = join(packed, "other-platform");
  const addon = ["--target", "aarch64-pc-windows-msvc", "--addon", import.meta.filename];
  run(process.execPath, [join(node, "build/main.mjs"), "archive", directory, ...addon], { env: { BUILD: "no" } });
  return join(directory, `${manifest.name}-${manifest.version}.tgz`);
}
