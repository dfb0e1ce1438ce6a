// The two builds for Node.js, and the vectors.
import { readFileSync } from "node:fs";
import { withLongDeadline } from "./time.mjs";

const folder = new URL("../../../tests/vectors/", import.meta.url);
const read = (name) => JSON.parse(readFileSync(new URL(name, folder), "utf8"));

const { files, saved_files: savedFiles, quota_files: quotaFiles, string_files: stringFiles } = read("index.json");
const plain = files.map(({ file }) => read(file));
export const vectors = [...plain, ...savedFiles.map(({ file }) => read(file))];
export const quotaCases = quotaFiles.flatMap(({ file }) => read(file).cases);
export const amendCases = read("index.json").amend_files.flatMap(({ file }) => read(file).cases);
export const stringCases = stringFiles.flatMap(({ file }) => read(file).cases);

/** The smallest number of steps that a complete run has. */
export const LEAST_STEPS = plain
  .flatMap(({ cases }) => cases)
  .filter(({ type }) => type === "world")
  .reduce((sum, { steps }) => sum + 4 * steps.length, 0);

/** Each by name. Their `shared` has the long deadline. */
export const builds = [
  ["native", await import("ratelimit-rs")],
  ["wasm", await import("ratelimit-rs/wasm")],
].map(([name, api]) => [name, { ...api, shared: withLongDeadline(api.shared) }]);
