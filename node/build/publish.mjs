// Publishes a release: first the addons, then the main package. A second run completes a release that has stopped.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { PLATFORMS, addonPackage } from "./platforms.mjs";
import { writeManifest } from "./stage.mjs";
import { BuildError, output } from "./system.mjs";

/** @typedef {{ directory: string, manifest: { name: string, version: string } }} Staged A package that stage.mjs has written. */

const POLL_MS = 15_000;

/** @type {(directory: string) => Staged} */
function read(directory) {
  const file = join(directory, "package.json");
  if (!existsSync(file)) throw new BuildError(`${file} is missing`);
  return { directory, manifest: JSON.parse(readFileSync(file, "utf8")) };
}

/** @type {(staged: Staged) => boolean} */
const isInstallable = ({ manifest: { name, version } }) => output("npm", "view", `${name}@${version}`, "version") === version;

/** @type {(staged: Staged, fields: object) => boolean} Adds fields to the manifest. Returns whether the registry has the package. */
function upload(staged, fields) {
  const { directory, manifest } = staged;
  if (isInstallable(staged)) {
    console.log(`${manifest.name}@${manifest.version} is already published`);
    return true;
  }
  writeManifest(directory, { ...manifest, ...fields });
  // npm asks for a second factor only if stdin and stdout are a terminal.
  const options = { cwd: directory, stdio: ["inherit", "inherit", "pipe"], encoding: "utf8" };
  const { status, stderr, error } = spawnSync("npm", ["publish", "--access", "public"], options);
  console.error(error?.message ?? stderr);
  // The upload of an earlier run is invisible while npm scans it.
  return status === 0 || /cannot publish over/i.test(stderr);
}

/**
 * Waits for npm's malware scan, which takes minutes and can block a package that was accepted.
 * @type {(packages: Staged[], waitMs: number) => Promise<Staged[]>} Returns those that are still not installable.
 */
async function waitForScan(packages, waitMs) {
  const endMs = Date.now() + waitMs;
  for (let pending = packages; ; await setTimeout(Math.min(POLL_MS, waitMs))) {
    pending = pending.filter((staged) => !isInstallable(staged));
    if (pending.length === 0 || Date.now() >= endMs) return pending;
    console.log(`waiting for ${pending.map(({ manifest }) => manifest.name).join(", ")}`);
  }
}

/** @type {(name: string, problem: string) => void} Stops the release, unless the package is an optional addon. */
function leaveOut(name, problem) {
  const isOptional = PLATFORMS.some((platform) => platform.isOptional && addonPackage(platform) === name);
  if (!isOptional) throw new BuildError(`${name} ${problem}. Fix that, and run this command again`);
  console.log(`::warning::${name} ${problem}, so this release uses WebAssembly on that platform`);
}

/** @type {(packages: Staged[], fields: object, waitMs: number) => Promise<Staged[]>} Returns those that are installable. */
async function publish(packages, fields, waitMs) {
  const uploaded = [];
  for (const staged of packages) {
    if (upload(staged, fields)) uploaded.push(staged);
    else leaveOut(staged.manifest.name, "could not be published");
  }
  const pending = await waitForScan(uploaded, waitMs);
  for (const { manifest } of pending) leaveOut(manifest.name, "was uploaded, but is not installable");
  return uploaded.filter((staged) => !pending.includes(staged));
}

/** @type {(directory: string, waitMs: number) => Promise<void>} Publishes `addon-*` and `package` from a directory. */
export async function publishRelease(directory, waitMs) {
  const { GITHUB_SERVER_URL: server = "https://github.com", GITHUB_REPOSITORY: project } = process.env;
  if (!project) throw new BuildError("GITHUB_REPOSITORY is not set, must be OWNER/NAME");
  // Trusted publishing rejects a package whose repository is not the one that the workflow runs in.
  const repository = { type: "git", url: `git+${server}/${project}.git` };

  const main = read(join(directory, "package"));
  const { version } = main.manifest;
  const built = readdirSync(directory).filter((name) => name.startsWith("addon-")).map((name) => read(join(directory, name)));
  const addons = [];
  for (const name of PLATFORMS.map(addonPackage)) {
    const addon = built.find(({ manifest }) => manifest.name === name && manifest.version === version);
    if (addon === undefined) leaveOut(name, `was not built for version ${version}`);
    else addons.push(addon);
  }

  // `npm ci` fails on an optional dependency that the registry lacks, so the main package names only the others.
  const published = await publish(addons, { repository }, waitMs);
  const optionalDependencies = Object.fromEntries(published.map(({ manifest }) => [manifest.name, version]));
  await publish([main], { repository, optionalDependencies }, waitMs);
}
