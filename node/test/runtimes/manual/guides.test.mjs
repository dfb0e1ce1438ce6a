// The recipes for plans, pacing and parallel tests do what their guides say. The code is read from the pages and examples.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { transformSync } from "esbuild";
import { Limiter, ManualClock, pacedFetch, RateLimited } from "ratelimit-rs";
import { setClock } from "ratelimit-rs/testing";
import { readExample, readManual } from "../../support/manual.mjs";
import { startApi } from "../../support/paced-api.mjs";
import { startRedis } from "../../support/redis.mjs";
import { addLongDeadlines } from "../../support/time.mjs";

const REDIS = "redis://127.0.0.1:6379";

const folder = join(import.meta.dirname, "../node_modules/.guides");
mkdirSync(folder, { recursive: true });
after(() => rmSync(folder, { recursive: true, force: true }));

const codeOf = (page, heading) => readManual(`docs/guides/${page}`, heading).blocks().join("");

/** Runs TypeScript as a module, and returns the value of an expression. Each name is run only once. */
async function load(name, source, expression) {
  const file = join(folder, `${name}.mjs`);
  const { code } = transformSync(source, { loader: "ts" });
  writeFileSync(file, `const app = { use() {} };\n${code}export default ${expression};`);
  return (await import(pathToFileURL(file))).default;
}

/** Runs a section on `memory://`, where a test can set the clock, and returns the value of an expression. */
function loadRecipe(page, heading, expression) {
  return load(heading, codeOf(page, heading).replace(REDIS, "memory://"), expression);
}

/** Like `loadRecipe`, for a file in examples/plans. */
function loadPlansExample(name, expression) {
  return load(name, readExample(`plans/${name}.ts`).replace(REDIS, "memory://"), expression);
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

test("the bucket of a tenant follows its setting", async (context) => {
  const names = "{ bucket, saveSetting, settings, FREE }";
  const { bucket, saveSetting, settings, FREE } = await loadPlansExample("tenant_buckets", names);
  const calls = (tenant) =>
    allowed(200, async () => (await bucket(settings.get(tenant) ?? FREE).check(tenant)).allowed);
  freezeTime(context, "2027-01-01T00:00Z");
  assert.deepEqual([await calls("ada"), await calls("bob")], [10, 10]);
  await saveSetting("bob", { burst: 100, perMinute: 600 });
  assert.deepEqual([await calls("ada"), await calls("bob")], [0, 90]);
  context.mock.timers.tick(1000);
  await assert.rejects(
    saveSetting("bob", { burst: 100, perMinute: 59 }),
    /nearest that fits is bucket 100 \+ 3600\/hour$/,
  );
  assert.deepEqual([await calls("ada"), await calls("bob")], [1, 10]);
  await saveSetting("bob", { burst: 20, perMinute: 60 });
  assert.equal(await calls("bob"), 20);
});

async function findsTheRate(context, { rate, maxRate, jobs, tickMs, burst = 5, minUsed = 0.8 }) {
  const [clock, latencyMs] = [new ManualClock(0), 50];
  context.after(setClock(clock));
  const api = new Limiter(`bucket ${burst} + ${rate * 60}/minute`, { clock });
  const replies = [];
  const send = () => {
    const response = new Response(null, { status: api.allow("client") ? 200 : 429 });
    return new Promise((resolve) => replies.push({ atMs: clock.nowMs + latencyMs, deliver: () => resolve(response) }));
  };
  const source = readExample("pacing/adaptive.ts").replace(", 100", `, ${maxRate}`);
  const client = new (await load(`adaptive-${maxRate}`, source, "AdaptiveClient"))();
  let done = 0;
  for (let job = 0; job < jobs; job++) client.call(send).then(() => (done += 1));
  while (done < jobs) {
    assert.ok(clock.nowMs < (2 * 1000 * jobs) / rate);
    clock.advance(tickMs);
    while (replies[0]?.atMs <= clock.nowMs) replies.shift().deliver();
    await setImmediate();
  }
  const { denied } = api.stats();
  const [used, rejected] = [jobs / ((rate * clock.nowMs) / 1000), denied / (jobs + denied)];
  assert.ok(used >= minUsed && rejected < 0.05, `${used} used, ${rejected} rejected`);
}

test("an adaptive client finds the rate of an API", (context) =>
  findsTheRate(context, { rate: 40, maxRate: 100, jobs: 500, tickMs: 5 }));

test("an adaptive client does not flood a slow API", (context) =>
  findsTheRate(context, { rate: 5, maxRate: 12, jobs: 150, tickMs: 50 }));

test("an adaptive client slows down below one call a second", (context) =>
  findsTheRate(context, { rate: 0.75, maxRate: 2, jobs: 100, tickMs: 50, burst: 1, minUsed: 0.7 }));

test("a redirect takes a permit for its target only if the crawler follows it itself", async (context) => {
  const target = await startApi(context);
  const redirect = [302, { location: target.url }];
  const origin = await startApi(context, redirect, redirect);
  const limiter = new Limiter("sliding 5/day");
  const paced = pacedFetch(limiter, { timeoutMs: 0 });
  await paced(origin.url);
  assert.deepEqual([target.heads.length, limiter.remaining(target.key)], [1, 5]);

  const option = readManual("docs/guides/pacing.md", "Requests that are not paced").inline("redirect:");
  const response = await paced(origin.url, new Function(`return { ${option} }`)());
  await paced(response.headers.get("location"));
  assert.deepEqual([target.heads.length, limiter.remaining(target.key)], [2, 4]);
});

test("a wait in a body pauses the client only through block", async () => {
  const limiter = new Limiter("sliding 5/day", { clock: new ManualClock(0) });
  const fetch = async () => Response.json({ retry_after: 30 }, { status: 429 });
  const send = () => pacedFetch(limiter, { timeoutMs: 0, fetch })("https://api.example.com/");
  const key = JSON.parse(readManual("docs/guides/pacing.md", "Pauses").inline('"api.'));
  const body = await (await send()).json();
  assert.equal(limiter.peek(key).retryAfterMs, 1000);
  limiter.block(key, { ms: body.retry_after * 1000 });
  await assert.rejects(send(), (error) => error instanceof RateLimited && error.decision.retryAfterMs === 30_000);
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
