// The recipes for plans, pacing and parallel tests do what their guides say. The code is read from the pages.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { transformSync } from "esbuild";
import { ManualClock } from "ratelimit-rs";
import { setClock } from "ratelimit-rs/testing";
import { blocksOf } from "../support/pages.mjs";
import { startRedis } from "../support/redis.mjs";
import { addLongDeadlines } from "../support/time.mjs";

const HOUR_MS = 3_600_000;
const REDIS = "redis://127.0.0.1:6379";

const folder = join(import.meta.dirname, "node_modules/.guides");
mkdirSync(folder, { recursive: true });
after(() => rmSync(folder, { recursive: true, force: true }));

function codeOf(page, heading) {
  const text = readFileSync(join(import.meta.dirname, "../../../docs/guides", page), "utf8");
  return blocksOf(text.split(`\n## ${heading}\n`)[1].split("\n## ")[0]).join("");
}

/** Runs a section on `memory://`, where a test can set the clock, and returns one of its functions. */
async function loadRecipe(page, heading, name) {
  const file = join(folder, `${name}.mjs`);
  const { code } = transformSync(codeOf(page, heading).replace(REDIS, "memory://"), { loader: "ts" });
  writeFileSync(file, `${code}export default ${name};`);
  return (await import(pathToFileURL(file))).default;
}

function freezeTime(context, time) {
  context.mock.timers.enable({ apis: ["Date"], now: Date.parse(time) });
  context.after(setClock());
}

async function allowed(count, call) {
  let total = 0;
  for (let index = 0; index < count; index++) {
    if (await call()) total += 1;
  }
  return total;
}

for (const [timeZone, midnight, hours] of [
  ["Europe/Berlin", "2027-10-30T22:00Z", 25],
  ["Europe/Berlin", "2027-03-27T23:00Z", 23],
  ["Australia/Adelaide", "2027-04-03T13:30Z", 25],
]) {
  test(`a daily quota lasts for a day of ${hours} hours in ${timeZone}`, async (context) => {
    const mayExport = await loadRecipe("plans.md", "Reset a quota at local midnight", "mayExport");
    const exports = () => allowed(11, () => mayExport("ada", timeZone));
    freezeTime(context, midnight);
    assert.equal(await exports(), 10);
    context.mock.timers.tick(hours * HOUR_MS - 1000);
    assert.equal(await exports(), 0);
    context.mock.timers.tick(1000);
    assert.equal(await exports(), 10);
  });
}

test("the rate of a bucket follows the plan", async (context) => {
  const mayCall = await loadRecipe("plans.md", "Give each plan its own bucket rate", "mayCall");
  const calls = (customer, plan, count = 601) => allowed(count, () => mayCall(customer, plan));
  freezeTime(context, "2027-01-01T00:00Z");
  assert.deepEqual([await calls("ada", "free"), await calls("bob", "paid")], [60, 600]);
  context.mock.timers.tick(1000);
  assert.deepEqual([await calls("ada", "free"), await calls("bob", "paid")], [1, 10]);
  assert.deepEqual([await calls("eve", "free", 30), await calls("eve", "paid")], [30, 300]);
});

test("jobs keep their distance after a stall", async (context) => {
  const clock = new ManualClock(0);
  context.after(setClock(clock));
  const schedule = await loadRecipe("pacing.md", "Limit the rate and the calls in flight", "schedule");
  let recover;
  const recovered = new Promise((resolve) => (recover = resolve));
  const startedMs = [];
  const job = () => {
    startedMs.push(clock.nowMs);
    return recovered;
  };
  const jobs = Array.from({ length: 8 }, () => schedule(job));
  while (clock.nowMs < 4000) {
    if (clock.nowMs === 3000) recover();
    await setImmediate();
    clock.advance(100);
  }
  assert.deepEqual(startedMs, [0, 200, 400, 600, 800, 3000, 3200, 3400]);
  await Promise.all(jobs);
});

test("parallel workers count and reset separately", async (context) => {
  const redis = await startRedis();
  context.after(() => redis.server.kill("SIGKILL"));
  const recipe = addLongDeadlines(codeOf("tests.md", "Run tests in parallel")).replace(REDIS, redis.url);
  const file = join(folder, "worker.mjs");
  writeFileSync(
    file,
    `import { once } from "node:events";
    import express from "express";
    import { clearLimits } from "ratelimit-rs/testing";
    const app = express();
    ${recipe}
    if (process.env.CLEAR) await clearLimits();
    const server = app.use((_, response) => response.end()).listen(0, "127.0.0.1");
    await once(server, "listening");
    const status = async () => (await fetch("http://127.0.0.1:" + server.address().port)).status;
    console.log([await status(), await status(), await status()].join());
    server.close().closeAllConnections();`,
  );
  const statuses = (env) => execFileSync(process.execPath, [file], { env, encoding: "utf8" }).trim();
  assert.equal(statuses({ JEST_WORKER_ID: "1" }), "200,200,429");
  assert.equal(statuses({ VITEST_POOL_ID: "2" }), "200,200,429");
  assert.equal(statuses({ VITEST_POOL_ID: "2", CLEAR: "yes" }), "200,200,429");
  assert.equal(statuses({ JEST_WORKER_ID: "1" }), "429,429,429");
});
