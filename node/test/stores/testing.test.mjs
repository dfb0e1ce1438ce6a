// The helpers of `ratelimit-rs/testing`.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createRequire } from "node:module";
import { after, beforeEach, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { checkAll, consumeAll, Limiter, ManualClock, pacedFetch, shared } from "ratelimit-rs";
import { clearLimits as clearMiddleware, rateLimit } from "ratelimit-rs/fetch";
import { clearLimits, disableLimits, setClock } from "ratelimit-rs/testing";
import { gc } from "../support/garbage.mjs";
import { freePort } from "../support/ports.mjs";
import { until } from "../support/programs.mjs";
import { startRedis } from "../support/redis.mjs";
import { deadlineMs } from "../support/time.mjs";

const redis = await startRedis();
after(() => redis.server.kill("SIGKILL"));

const [HOURLY, EVERYTHING, FOREVER] = ["sliding 1/hour", { everything: true }, { timeoutMs: Infinity }];
const kinds = {
  Limiter: (policies) => new Limiter(policies),
  "memory://": (policies) => shared(policies, { name: "helpers", store: "memory://" }),
};
const inRedis = (policies) => shared(policies, { name: "helpers", store: redis.url, deadlineMs });
const allows = async (limiter) => (await limiter.check("ada")).allowed;
const partsOf = (...limiters) => limiters.map((limiter) => [limiter, "ada"]);

beforeEach(() => clearLimits(EVERYTHING));

for (const [kind, create] of Object.entries({ ...kinds, Redis: inRedis })) {
  test(`${kind}: a disabled limiter allows every call and counts none`, async () => {
    const limiter = create("sliding 1/day");
    const [outer, inner] = [disableLimits(EVERYTHING), disableLimits(EVERYTHING)];
    inner();
    inner();
    for (const it of [limiter, limiter.withLimits("sliding 0/day")]) {
      const parts = partsOf(it, new Limiter("1/day"));
      const calls = [it.block("ada", { ms: 9000 }), it.charge("ada", 9), it.check("ada", 9), it.peek("ada")];
      calls.push(it.consume("ada", FOREVER), checkAll(parts), consumeAll(parts, FOREVER));
      for (const { allowed } of await Promise.all(calls)) assert.ok(allowed);
      assert.ok((await pacedFetch(it, { timeoutMs: 0, fetch: async () => new Response() })("http://localhost/")).ok);
      await assert.rejects(async () => it.check("ada", 0), { field: "cost" });
    }
    outer();
    const enable = disableLimits();
    assert.deepEqual([await allows(limiter), await allows(limiter)], [true, false]);
    enable();
  });
}

test("everything clears memory, but no other store", async () => {
  const [plain, stored] = [new Limiter(HOURLY), inRedis(HOURLY)];
  const attempt = () => Promise.all([plain, kinds["memory://"](HOURLY), stored].map(allows));
  await attempt();
  await clearLimits();
  assert.deepEqual(await attempt(), [false, false, false]);
  const waiting = plain.consume("ada", FOREVER);
  await clearLimits(EVERYTHING);
  assert.ok((await waiting).allowed);
  assert.deepEqual(await attempt(), [false, true, false]);
});

for (const isKept of [true, false]) {
  test(`everything clears the fallback of a store that is down, for a ${isKept ? "kept" : "new"} limiter`, async () => {
    const options = { name: "down", store: `redis://127.0.0.1:${await freePort()}` };
    const kept = isKept ? shared(HOURLY, options) : undefined;
    const attempt = () => allows(kept ?? shared(HOURLY, options));
    assert.deepEqual([await attempt(), await attempt()], [true, false]);
    await clearLimits();
    setClock()();
    assert.equal(await attempt(), false);
    await clearLimits(EVERYTHING);
    assert.deepEqual([await attempt(), await attempt()], [true, false]);
  });
}

test("a worker thread clears the fallbacks that it has opened, and no others", async () => {
  const store = `redis://127.0.0.1:${await freePort()}`;
  const limiters = ["own", "common"].map((name) => shared(HOURLY, { name, store }));
  await Promise.all(limiters.map(allows));
  const program = `
    const require = (await import("node:module")).createRequire(${JSON.stringify(import.meta.url)});
    require("ratelimit-rs").shared("${HOURLY}", { name: "common", store: "${store}" });
    await require("ratelimit-rs/testing").clearLimits({ everything: true });`;
  await once(new Worker(new URL(`data:text/javascript,${encodeURIComponent(program)}`)), "exit");
  assert.deepEqual(await Promise.all(limiters.map(allows)), [false, true]);
});

test("a worker thread clears the names on memory:// that it has opened, and no others", async () => {
  const limiters = ["own", "common"].map((name) => shared(HOURLY, { name, store: "memory://" }));
  await Promise.all(limiters.map(allows));
  const program = `
    const require = (await import("node:module")).createRequire(${JSON.stringify(import.meta.url)});
    require("ratelimit-rs").shared("${HOURLY}", { name: "common", store: "memory://", lockoutMs: 1 });
    const { clearLimits, setClock } = require("ratelimit-rs/testing");
    await clearLimits({ everything: true });
    setClock()();`;
  await once(new Worker(new URL(`data:text/javascript,${encodeURIComponent(program)}`)), "exit");
  assert.deepEqual(await Promise.all(limiters.map(allows)), [false, true]);
});

for (const store of ["memory://", redis.url]) {
  test(`${store.split(":")[0]}: a collected limiter of a plan function is cleared`, async () => {
    const returned = [];
    const plan = () => {
      returned.push(new WeakRef(shared(HOURLY, { name: "plan", store, deadlineMs })));
      return returned.at(-1).deref();
    };
    const handler = rateLimit(plan, { key: () => "ada" })(() => new Response());
    const status = async () => (await handler(new Request("http://localhost/"))).status;
    const areCollected = () => {
      gc();
      return returned.every((it) => it.deref() === undefined);
    };
    for (const isFinalized of [false, true, false]) {
      assert.deepEqual([await status(), await status()], [200, 429]);
      await until(nextTurn, areCollected);
      if (isFinalized) await nextTurn();
      await clearLimits();
    }
  });
}

for (const [kind, create] of Object.entries(kinds)) {
  test(`${kind}: an existing limiter and its waits follow mock timers`, async (context) => {
    const limiter = create("1/minute");
    assert.ok(await allows(limiter));
    context.mock.timers.enable({ apis: ["Date", "setTimeout"], now: 59_000 });
    const remove = setClock();
    assert.ok(await allows(limiter));
    assert.equal((await checkAll(partsOf(limiter))).refusal.retryAfterMs, 1000);
    const waiting = limiter.consume("ada", FOREVER);
    context.mock.timers.tick(1000);
    assert.equal((await waiting).atMs, 60_000);
    remove();
    assert.ok((await limiter.check("ada")).atMs > 1e12);
  });

  test(`${kind}: a manual clock ends waits, and so does its removal`, async () => {
    const [limiter, clock] = [create(HOURLY), new ManualClock(2 ** 50)];
    const remove = setClock(clock);
    assert.ok(await allows(limiter));
    const [first, second] = [consumeAll(partsOf(limiter), FOREVER), limiter.consume("ada", FOREVER)];
    clock.advance(3_600_000);
    assert.equal((await first).decisions[0].atMs, clock.nowMs);
    remove();
    assert.ok((await second).atMs < 2 ** 50);
  });
}

test("clocks nest across module systems, and spare own clocks and stores", async () => {
  const [plain, own] = [new Limiter(HOURLY), new Limiter(HOURLY, { clock: () => 5 })];
  own.check("ada");
  const outer = setClock(() => 1);
  const inner = createRequire(import.meta.url)("ratelimit-rs/testing").setClock(() => 2);
  assert.deepEqual([plain.check("ada").atMs, own.check("ada").atMs, own.allow("ada")], [2, 5, false]);
  assert.ok((await inRedis("2/day").check("ada")).atMs > 1e12);
  inner();
  assert.equal(plain.check("ada").atMs, 1);
  plain.restore(plain.save());
  assert.equal(plain.allow("ada"), false);
  outer();
});

test("wrong arguments are errors", async () => {
  assert.throws(() => setClock(5), { field: "clock" });
  assert.throws(() => disableLimits({ everything: "yes" }), { field: "everything" });
  await assert.rejects(clearLimits({ all: true }), /unknown option all/);
  await assert.rejects(clearMiddleware(EVERYTHING), /ratelimit-rs\/testing/);
});
