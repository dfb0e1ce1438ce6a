// Runs `node --test` on files and directories of node/test: `run.mjs [--OPTION=VALUE]... [PATH]...`.
// It lists the files itself, because Node.js would take every helper for a test.
// `--without=DIRECTORY` leaves out a directory. Other options go to Node.js.
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, statSync } from "node:fs";
import { join, sep } from "node:path";

const WITHOUT = "--without=";

process.chdir(import.meta.dirname);

/** @type {(path: string) => boolean} */
const isDirectory = (path) => existsSync(path) && statSync(path).isDirectory();

/** @type {(name: string) => boolean} */
const isGenerated = (name) => name === "node_modules" || name.startsWith("next-app-");

/** @type {(directory: string) => string[]} */
const testsIn = (directory) =>
  readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) return isGenerated(entry.name) ? [] : testsIn(path);
    return path.endsWith(".test.mjs") ? [path] : [];
  });

const given = process.argv.slice(2);
const excluded = given.filter((word) => word.startsWith(WITHOUT)).flatMap((word) => testsIn(word.replace(WITHOUT, "")));
const options = given.filter((word) => word.startsWith("-") && !word.startsWith(WITHOUT));
const paths = given.filter((word) => !word.startsWith("-"));
const selected = (paths.length > 0 ? paths : ["fast"]).flatMap((path) => (isDirectory(path) ? testsIn(path) : path));
const files = selected.filter((file) => !excluded.includes(file));
if (files.length === 0) throw new Error(`${paths.join(", ")} has no file named *.test.mjs`);

// With this variable Node.js takes three times as long to start, and the tests connect only to their own servers.
delete process.env.NODE_EXTRA_CA_CERTS;
// The timeout of a test includes its subtests, and it may build an application while other steps run.
const timeoutMs = 2 * 1000 * Number(process.env.TEST_LIMIT_S || 300);
// A burst test keeps the default deadline, so it must not compete for the CPU.
const concurrency = files.some((file) => file.startsWith("burst")) ? 1 : 2;
const defaults = [`--test-concurrency=${concurrency}`, "--test-reporter=spec", `--test-timeout=${timeoutMs}`];
const { status } = spawnSync(process.execPath, ["--test", ...defaults, ...options, ...files], { stdio: "inherit" });

if (paths.length === 0) {
  const suites = new Set(testsIn(".").map((file) => file.split(sep)[0]));
  const others = [...suites].filter((name) => name !== "fast");
  console.log(
    `\nNot run, because they need time, an idle machine, servers or more packages: node/test/{${others.join()}}.`,
  );
  console.log("`make test-all` runs them, except oldest, which is part of `make release-check`.");
}
process.exitCode = status ?? 1;
