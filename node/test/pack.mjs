// Packs `node/dist` and the addon in RATELIMIT_BUILT (target/debug).
//
//   node pack.mjs FOLDER    writes the one archive for this platform
//   node pack.mjs           writes it and the archives of a release to target/npm-tests, and installs it for the tests
import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { archives, empty, here, manifest, packed, stageAddon, stagePackage, stageWhole, target } from "./stage.mjs";

const LIBRARIES = { darwin: "libratelimit_node.dylib", win32: "ratelimit_node.dll" };
const built = process.env.RATELIMIT_BUILT ?? join(target, "debug");
const library = join(built, LIBRARIES[process.platform] ?? "libratelimit_node.so");

const pack = (cwd, ...folders) => execFileSync("npm", ["pack", "--loglevel=error", ...folders], { cwd, stdio: "inherit" });

function packWhole(folder) {
  stageWhole(join(folder, "staged"), library);
  pack(folder, "./staged");
  rmSync(join(folder, "staged"), { recursive: true });
}

if (process.argv[2] === undefined) {
  empty(packed);
  stagePackage(join(packed, "package"));
  stageAddon(join(packed, "addon-here"), here, library);
  pack(packed, "./package", "./addon-here");
  packWhole(join(packed, "whole"));
  const installed = join(import.meta.dirname, "node_modules", manifest.name);
  empty(installed);
  execFileSync("tar", ["-xzf", archives.whole, "-C", installed, "--strip-components=1"]);
} else {
  packWhole(resolve(process.argv[2]));
}
