// Writes the packages as they are released: the main one, and one with the addon for each platform. Or both as
// one package, which needs no registry.
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";

const node = dirname(dirname(fileURLToPath(import.meta.url)));

/** The platforms that have an addon, with the names of Node.js. `.github/workflows/npm.yml` builds them. */
export const PLATFORMS = [
  { os: "linux", cpu: "x64", libc: "glibc" },
  { os: "linux", cpu: "arm64", libc: "glibc" },
  { os: "linux", cpu: "x64", libc: "musl" },
  { os: "linux", cpu: "arm64", libc: "musl" },
  { os: "darwin", cpu: "x64" },
  { os: "darwin", cpu: "arm64" },
  { os: "win32", cpu: "x64" },
  { os: "win32", cpu: "arm64" },
];

export const manifest = JSON.parse(readFileSync(join(node, "package.json"), "utf8"));

export function platformName({ os, cpu, libc }) {
  const suffix = libc === undefined ? "" : libc === "glibc" ? "-gnu" : "-musl";
  return `${manifest.name}-${os}-${cpu}${suffix}`;
}

/** The current platform. */
export const here = PLATFORMS.find(
  ({ os, cpu, libc }) =>
    os === process.platform && cpu === process.arch &&
    (libc === undefined || (libc === "glibc") === ("glibcVersionRuntime" in process.report.getReport().header)),
);

export const target = resolve(node, "..", process.env.CARGO_TARGET_DIR ?? "target");
export const packed = join(target, "npm-tests");

/** What `pack.mjs` writes for the tests: the archive of `make npm`, and the two that are published. */
export const archives = {
  whole: join(packed, "whole", `${manifest.name}-${manifest.version}.tgz`),
  package: join(packed, `${manifest.name}-${manifest.version}.tgz`),
  addon: join(packed, `${platformName(here)}-${manifest.version}.tgz`),
};

/** Writes the main package to a folder. */
export function stagePackage(folder) {
  empty(folder);
  const { files } = manifest;
  for (const file of files.filter((file) => existsSync(join(node, file)))) {
    cpSync(join(node, file), join(folder, file), { recursive: true, dereference: true });
  }
  const optionalDependencies = Object.fromEntries(PLATFORMS.map((each) => [platformName(each), manifest.version]));
  write(folder, { ...manifest, optionalDependencies });
}

/** Writes the package of an addon to a folder. */
export function stageAddon(folder, platform, library) {
  empty(folder);
  const { os, cpu, libc } = platform;
  cpSync(library, join(folder, "ratelimit.node"));
  cpSync(join(node, "LICENSE-THIRD-PARTY"), join(folder, "LICENSE-THIRD-PARTY"), { dereference: true });
  const { version, license, engines } = manifest;
  const description = `The native addon of ${manifest.name} for ${os} ${cpu}`;
  const where = { os: [os], cpu: [cpu], ...(libc === undefined ? {} : { libc: [libc] }) };
  const name = platformName(platform);
  const files = ["ratelimit.node", "LICENSE-THIRD-PARTY"];
  write(folder, { name, version, description, license, engines, ...where, main: files[0], files });
}

/** Writes the main package with this platform's addon inside. Other platforms install it too, and use WebAssembly. */
export function stageWhole(folder, library) {
  stagePackage(folder);
  const name = platformName(here);
  const addon = join(folder, "node_modules", name);
  stageAddon(addon, here, library);
  const { os, cpu, libc, ...anywhere } = JSON.parse(readFileSync(join(addon, "package.json"), "utf8"));
  write(addon, anywhere);
  write(folder, { ...manifest, dependencies: { [name]: manifest.version }, bundleDependencies: [name] });
}

/** Makes an empty folder. */
export function empty(folder) {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
}

function write(folder, manifest) {
  writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
}

// For a release: node stage.mjs FOLDER [OS CPU LIBC LIBRARY]
if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const [folder, os, cpu, libc, library] = process.argv.slice(2);
  const same = (each) => each.os === os && each.cpu === cpu && (each.libc ?? "-") === libc;
  if (os === undefined) stagePackage(folder);
  else stageAddon(folder, PLATFORMS.find(same), library);
}
