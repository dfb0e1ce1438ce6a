// Tests an installed npm package on any system, with nothing but Node.js: the vectors, waiting, stores and the CLI.
//
//   node smoke.mjs PROJECT [STORE_URL...]    PROJECT is a directory with node_modules/ratelimit-rs
//
// The cluster store always runs, because it needs no server. It needs the addon, so a fallback to WebAssembly fails.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, resolve } from "node:path";
import { replay, replayQuotas } from "../../node/test/support/replay.mjs";

// An emulated machine can take longer than the default deadline.
const TIMEOUT_MS = 60_000;

const [project, ...urls] = process.argv.slice(2);
assert.ok(project, "usage: node smoke.mjs PROJECT [STORE_URL...]");
const require = createRequire(join(resolve(project), "index.js"));
const native = require("ratelimit-rs");
const { concurrency } = require("ratelimit-rs/concurrency");

function replayVectors(api) {
  const read = (name) => JSON.parse(readFileSync(new URL(`../vectors/${name}`, import.meta.url), "utf8"));
  const index = read("index.json");
  const plain = replay(api, [...index.files, ...index.saved_files].map(({ file }) => read(file)));
  const quotas = replayQuotas(api, index.quota_files.flatMap(({ file }) => read(file).cases));
  assert.deepEqual([...plain.failures, ...quotas.failures].slice(0, 10), []);
  assert.ok(plain.steps > 0 && quotas.steps > 0);
  return plain.steps + quotas.steps;
}

/** Waits on the system's clock. Four permits span at least three windows. */
async function wait(limiter) {
  const permits = await Promise.all(Array.from({ length: 4 }, () => limiter.consume("ada", { timeoutMs: TIMEOUT_MS })));
  const times = permits.map(({ atMs }) => atMs);
  assert.ok(permits.every(({ allowed, degraded }) => allowed && !degraded), JSON.stringify(permits));
  assert.ok(Math.max(...times) - Math.min(...times) >= 150, `permits at ${times}`);
}

/** Opens one limit through two stores that reach the same counters. */
async function share(stores) {
  const run = randomUUID();
  const open = (policy, name, store) => native.shared(policy, { name: `${name}-${run}`, store, deadlineMs: TIMEOUT_MS });
  const limiters = stores.map((store) => open("sliding 50/hour", "exact", store));
  for (const limiter of limiters) await limiter.ready(TIMEOUT_MS);
  const decisions = await Promise.all(Array.from({ length: 200 }, (_, call) => limiters[call % 2].check("ada")));
  assert.deepEqual(decisions.filter(({ decidedBy = "store" }) => decidedBy !== "store"), []);
  assert.equal(decisions.filter(({ allowed }) => allowed).length, 50);
  await wait(open("sliding 1/50ms", "paced", stores[1]));
  const [one, other] = stores.map((store) => concurrency(1, { name: `jobs-${run}`, store, deadlineMs: TIMEOUT_MS }));
  await one.run("ada", () => assert.rejects(other.hold("ada"), native.RateLimited));
  assert.equal(await other.run("ada", () => one.inFlight("ada"), { timeoutMs: TIMEOUT_MS }), 1);
}

async function shareInCluster() {
  const leader = native.Cluster.join([], { listen: "127.0.0.1:0" });
  await native.shared("1/day", { name: "ready", store: leader }).ready(TIMEOUT_MS);
  const member = native.Cluster.join([leader.status().leader], { listen: "127.0.0.1:0" });
  await share([leader, member]);
  await member.leave();
  await leader.leave();
}

function runCli() {
  const manifest = require.resolve("ratelimit-rs/package.json");
  const cli = join(dirname(manifest), require(manifest).bin["ratelimit-rs"]);
  assert.match(execFileSync(process.execPath, [cli, "explain", "5/second"], { encoding: "utf8" }), /up to 5 in each second/);
}

for (const [name, api] of [["addon", native], ["WebAssembly", require("ratelimit-rs/wasm")]]) {
  const steps = replayVectors(api);
  await wait(new api.Limiter("sliding 1/50ms"));
  console.log(`${name}: ${steps} steps of the vectors, waiting`);
}
await shareInCluster();
for (const url of urls) await share([url, url]);
runCli();
const schemes = ["cluster", ...urls.map((url) => url.split(":")[0])];
console.log(`Node.js ${process.versions.node} on ${process.platform} ${process.arch}: ${schemes.join(", ")}, CLI`);
