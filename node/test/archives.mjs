// What `make build-npm` packs for the tests.
import { join } from "node:path";
import { here, platformName } from "../build/platforms.mjs";
import { manifest, target } from "../build/system.mjs";

export const packed = join(target, "npm-tests");

/** The archive of `make npm`, and the two that are published. */
export const archives = {
  whole: join(packed, "whole", `${manifest.name}-${manifest.version}.tgz`),
  package: join(packed, `${manifest.name}-${manifest.version}.tgz`),
  addon: join(packed, `${platformName(here)}-${manifest.version}.tgz`),
};
