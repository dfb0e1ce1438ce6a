// The two builds, each with `concurrency`. That entry point uses the default engine, so this links it to each by hand.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { compileFunction } from "node:vm";
import { builds as plain } from "./builds.mjs";
import { withLongDeadline } from "./time.mjs";

const source = readFileSync(createRequire(import.meta.url).resolve("ratelimit-rs/concurrency"), "utf8");

export const builds = plain.map(([name, api]) => {
  const module = {};
  compileFunction(source, ["module", "require"])(module, () => api.internal);
  return [name, { ...api, ...module.exports, concurrency: withLongDeadline(module.exports.concurrency) }];
});
