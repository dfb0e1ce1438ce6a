// The platforms that have a native addon, and the names of their packages.
import { manifest } from "./system.mjs";

/** @typedef {{ os: string, cpu: string, libc?: "glibc" | "musl", triple?: string }} Platform In the words of npm, and of Rust. */

/** @type {Platform[]} The platforms whose addon is published. `.github/workflows/npm.yml` builds them. */
export const PLATFORMS = [
  { os: "linux", cpu: "x64", libc: "glibc", triple: "x86_64-unknown-linux-gnu" },
  { os: "linux", cpu: "arm64", libc: "glibc", triple: "aarch64-unknown-linux-gnu" },
  { os: "linux", cpu: "x64", libc: "musl", triple: "x86_64-unknown-linux-musl" },
  { os: "linux", cpu: "arm64", libc: "musl", triple: "aarch64-unknown-linux-musl" },
  { os: "darwin", cpu: "x64", triple: "x86_64-apple-darwin" },
  { os: "darwin", cpu: "arm64", triple: "aarch64-apple-darwin" },
  { os: "win32", cpu: "x64", triple: "x86_64-pc-windows-msvc" },
  { os: "win32", cpu: "arm64", triple: "aarch64-pc-windows-msvc" },
];

/** @type {(platform: Platform) => string} */
export function platformName({ os, cpu, libc }) {
  const suffix = libc === undefined ? "" : libc === "glibc" ? "-gnu" : "-musl";
  return `${manifest.name}-${os}-${cpu}${suffix}`;
}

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
