// Builds the npm package. It needs only Node.js and Rust.
import { cpSync, existsSync, rmSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { buildAddon, libraryName } from "./addon.mjs";
import { here, platformOf } from "./platforms.mjs";
import { hasTarget, hostTarget } from "./rust.mjs";
import { stageAddon, stagePackage, stageWhole } from "./stage.mjs";
import { BuildError, empty, manifest, node, npm, target } from "./system.mjs";
import { CLI_TARGET, buildCli, buildModule, moduleToolchain } from "./wasm.mjs";

const USAGE = `usage: node node/build/main.mjs COMMAND

  archive DIRECTORY    build everything, and pack it as one archive
  addon DIRECTORY      build the addon, and write its package for a release
  package DIRECTORY    write the main package for a release, from what is built

    --target TRIPLE    the addon's Rust target, if it is not for this machine
    --addon FILE       use this library as the addon
    BUILD=no           use the WebAssembly and JavaScript that are built

Steps of the tests:
  wasm, wasi           build the WebAssembly module, or the CLI for WASI. --probe only looks for a compiler
  javascript           build node/dist from the module
  tests                the same with a type check. Then pack it with the addon in RATELIMIT_BUILT, and install it in node/test`;

const OPTIONS = { target: { type: "string" }, addon: { type: "string" }, probe: { type: "boolean" } };
const { values: options, positionals: [command, directory] } = parseArgs({ options: OPTIONS, allowPositionals: true });

function addon() {
  const platform = options.target === undefined ? here : platformOf(options.target);
  if (platform === undefined) throw new BuildError(`--target is "${options.target}", must be x86_64 or aarch64 on Linux, macOS or Windows`);
  return { platform, library: options.addon ?? buildAddon(platform, options.target) };
}

/** @type {(isChecked: boolean) => Promise<void>} */
async function buildJavaScript(isChecked) {
  const modules = join(node, "node_modules");
  // The tests' modules include esbuild, TypeScript and the types of the frameworks.
  if (isChecked && !existsSync(modules)) symlinkSync(join(node, "test/node_modules"), modules, "junction");
  const { buildDist } = await import("./bundle.mjs");
  await buildDist(isChecked);
}

/** @type {(directory: string, addon: import("./stage.mjs").Addon) => string} Returns the directory that it packed. */
function packWhole(directory, addon) {
  stageWhole(join(directory, "staged"), addon);
  npm(directory, "pack", "--loglevel=error", "./staged");
  return join(directory, "staged");
}

const COMMANDS = {
  async archive(directory) {
    if (process.env.BUILD !== "no") {
      hostTarget();
      buildModule();
      await buildJavaScript(true);
    }
    rmSync(packWhole(directory, addon()), { recursive: true });
  },
  addon: (directory) => stageAddon(directory, addon()),
  package: (directory) => stagePackage(directory),
  wasm: () => (options.probe ? process.exit(moduleToolchain() ? 0 : 1) : buildModule()),
  wasi: () => (options.probe ? process.exit(hasTarget(CLI_TARGET) ? 0 : 1) : buildCli(process.env.RELEASE === "yes" ? "wasm" : "dev")),
  javascript: () => buildJavaScript(true),
  async tests() {
    await buildJavaScript(true);
    const packed = join(target, "npm-tests");
    const built = { platform: here, library: join(process.env.RATELIMIT_BUILT ?? join(target, "debug"), libraryName(here.os)) };
    empty(packed);
    stagePackage(join(packed, "package"));
    stageAddon(join(packed, "addon-here"), built);
    npm(packed, "pack", "--loglevel=error", "./package", "./addon-here");
    const installed = join(node, "test/node_modules", manifest.name);
    const staged = packWhole(join(packed, "whole"), built);
    empty(installed);
    cpSync(staged, installed, { recursive: true });
    rmSync(staged, { recursive: true });
  },
};

try {
  if (!Object.hasOwn(COMMANDS, command) || COMMANDS[command].length !== (directory === undefined ? 0 : 1)) throw new BuildError(USAGE);
  await COMMANDS[command](directory && resolve(directory));
} catch (error) {
  if (!(error instanceof BuildError)) throw error;
  console.error(`${manifest.name}: ${error.message}`);
  process.exitCode = 1;
}
