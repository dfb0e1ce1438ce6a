// The platforms that have a native addon, and the names of their packages.
import { manifest } from "./system.mjs";

/** @typedef {{ os: string, cpu: string, libc?: "glibc" | "musl" }} Platform As Node.js and npm name it. */

/** @type {Platform[]} The platforms whose addon is published. `.github/workflows/npm.yml` builds them. */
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

/** @type {(platform: Platform) => string} */
export function platformName({ os, cpu, libc }) {
  const suffix = libc === undefined ? "" : libc === "glibc" ? "-gnu" : "-musl";
  return `${manifest.name}-${os}-${cpu}${suffix}`;
}

/** @type {Platform} The platform of this Node.js. */
export const here = { os: process.platform, cpu: process.arch };
if (here.os === "linux") here.libc = "glibcVersionRuntime" in process.report.getReport().header ? "glibc" : "musl";

/** @type {(triple: string) => Platform | undefined} Returns the published platform of a Rust target. */
export function platformOf(triple) {
  const cpu = { x86_64: "x64", aarch64: "arm64" }[triple.split("-")[0]];
  const os = triple.match(/linux|darwin|windows/)?.[0].replace("windows", "win32");
  const libc = os !== "linux" ? undefined : triple.endsWith("musl") ? "musl" : "glibc";
  return PLATFORMS.find((each) => each.os === os && each.cpu === cpu && each.libc === libc);
}
