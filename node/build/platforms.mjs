// The platforms that have a native addon, and the names of their packages.

/** The npm organization that owns the addons' packages. npm's spam filter rejects unscoped names that contain `win32`. */
export const SCOPE = "@ratelimit-rs";

/**
 * @typedef {object} Platform
 * @property {string} os As npm names it, like `cpu` and `libc`.
 * @property {string} cpu
 * @property {"glibc" | "musl"} [libc]
 * @property {string} [triple] The Rust target.
 * @property {string} [runner] The GitHub runner that builds and tests the addon.
 * @property {boolean} [isOptional] Whether a release goes on without this addon if it cannot be built or published.
 */

/** @type {Platform[]} The platforms whose addon is published. `.github/workflows/npm.yml` builds them. */
export const PLATFORMS = [
  { os: "linux", cpu: "x64", libc: "glibc", triple: "x86_64-unknown-linux-gnu", runner: "ubuntu-24.04" },
  { os: "linux", cpu: "arm64", libc: "glibc", triple: "aarch64-unknown-linux-gnu", runner: "ubuntu-24.04-arm" },
  { os: "linux", cpu: "x64", libc: "musl", triple: "x86_64-unknown-linux-musl", runner: "ubuntu-24.04" },
  { os: "linux", cpu: "arm64", libc: "musl", triple: "aarch64-unknown-linux-musl", runner: "ubuntu-24.04-arm" },
  { os: "darwin", cpu: "arm64", triple: "aarch64-apple-darwin", runner: "macos-15" },
  { os: "win32", cpu: "x64", triple: "x86_64-pc-windows-msvc", runner: "windows-2025" },
  { os: "darwin", cpu: "x64", triple: "x86_64-apple-darwin", runner: "macos-15-intel", isOptional: true },
  { os: "win32", cpu: "arm64", triple: "aarch64-pc-windows-msvc", runner: "windows-11-arm", isOptional: true },
];

/** @type {(platform: Platform) => string} Returns a name such as `linux-x64-gnu`. */
export function platformName({ os, cpu, libc }) {
  const suffix = libc === undefined ? "" : libc === "glibc" ? "-gnu" : "-musl";
  return `${os}-${cpu}${suffix}`;
}

/** @type {(platform: Platform) => string} Returns the name of the package that has the platform's addon. */
export const addonPackage = (platform) => `${SCOPE}/${platformName(platform)}`;

/** @type {(platform: Platform) => Platform | undefined} */
const published = ({ os, cpu, libc }) => PLATFORMS.find((each) => each.os === os && each.cpu === cpu && each.libc === libc);

const running = { os: process.platform, cpu: process.arch };
if (running.os === "linux") running.libc = "glibcVersionRuntime" in process.report.getReport().header ? "glibc" : "musl";

/** @type {Platform} The platform of this Node.js. A build from source also works on one that is not published. */
export const here = published(running) ?? running;

/** @type {(triple: string) => Platform | undefined} Returns the published platform of a Rust target. */
export function platformOf(triple) {
  const cpu = { x86_64: "x64", aarch64: "arm64" }[triple.split("-")[0]];
  const os = triple.match(/linux|darwin|windows/)?.[0].replace("windows", "win32");
  const libc = os !== "linux" ? undefined : triple.endsWith("musl") ? "musl" : "glibc";
  return published({ os, cpu, libc });
}
