// Concurrency limits in memory. The rules themselves are tested in Rust.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { ManualClock } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit } from "ratelimit-rs/fetch";
import { clearLimits, disableLimits, setClock } from "ratelimit-rs/testing";
import { builds } from "../../support/concurrency-builds.mjs";
import { gc } from "../../support/garbage.mjs";
import { until } from "../../support/programs.mjs";

const DENIED = { name: "RateLimited" };

test("limits from import and require are separate", async () => {
  const both = [concurrency(1), createRequire(import.meta.url)("ratelimit-rs/concurrency").concurrency(1)];
  const leases = await Promise.all(both.map((jobs) => jobs.hold("a")));
  await leases[0].release();
  assert.deepEqual(await Promise.all(both.map((jobs) => jobs.inFlight("a"))), [0, 1]);
  await leases[1].release();
});

for (const [build, { concurrency, ManualClock, redisThrough }] of builds) {
  test(`${build}: views share the leases, and each is released once`, async () => {
    const [jobs, key] = [concurrency(1), ["team", "ada"]];
    const first = await jobs.hold(key);
    const { decision } = await jobs.run(key, assert.fail).catch((error) => error);
    assert.deepEqual([decision.kind, decision.limit, decision.retryAfterMs], ["denied", 1, 1000]);
    const second = await jobs.withLimit(2).hold(key);
    await Promise.all([first.release(), first.release()]);
    assert.deepEqual([await jobs.inFlight(key), await concurrency(1).inFlight(key)], [1, 0]);
    await second[Symbol.asyncDispose]();
    await assert.rejects(
      jobs.run(key, () => Promise.reject(new Error("failed"))),
      /failed/,
    );
    assert.equal(await jobs.run(key, () => jobs.inFlight(key)), 1);
    assert.deepEqual([jobs.stats().allowed, jobs.stats().denied], [4, 1]);
    await assert.rejects(jobs.withLimit(0).hold(key, { timeoutMs: Infinity }), /exceeds_limit/);
  });

  test(`${build}: waiting is FIFO, and ends with a signal, a timeout or close`, async () => {
    const [clock, controller, order] = [new ManualClock(), new AbortController(), []];
    const jobs = concurrency(1, { clock });
    const lease = await jobs.hold("a");
    const aborted = jobs.hold("a", { timeoutMs: Infinity, signal: controller.signal });
    const late = jobs.hold("a", { timeoutMs: 60_000 });
    const waiting = [1, 2, 3].map((number) => jobs.run("a", () => order.push(number), { timeoutMs: Infinity }));
    controller.abort();
    await assert.rejects(aborted, { name: "AbortError" });
    clock.advance(60_000);
    await assert.rejects(late, ({ decision }) => decision.timedOut);
    await Promise.all([lease.release(), ...waiting]);
    assert.deepEqual(order, [1, 2, 3]);
    await jobs.run("a", () => {
      const closed = jobs.hold("a", { timeoutMs: Infinity });
      jobs.close();
      return assert.rejects(closed, { code: "closed" });
    });
  });

  test(`${build}: a forgotten lease is released`, async () => {
    const jobs = concurrency(2);
    const kept = await jobs.hold("a");
    await jobs.hold("a").then(() => {});
    await until(
      () => gc() ?? jobs.inFlight("a"),
      (count) => count === 1,
    );
    await kept.release();
    assert.equal(await jobs.inFlight("a"), 0);
  });

  test(`${build}: ready tests the store`, async () => {
    await concurrency(1).ready(0);
    const store = redisThrough(() => Promise.reject(new Error("down")));
    await assert.rejects(concurrency(1, { name: "down", store }).ready(10), { code: "not_ready" });
  });

  test(`${build}: invalid arguments are named`, async () => {
    for (const limit of [-1, 1001, 1.5, "3", null]) {
      const message = `limit is ${JSON.stringify(limit)}, must be an integer from 0 to 1000`;
      assert.throws(() => concurrency(limit), { message });
      assert.throws(() => concurrency(3).withLimit(limit), { message });
    }
    assert.throws(() => concurrency(1, { leaseMs: 999 }), /leaseMs is 999, must be an integer from 1000 to 86400000/);
    assert.throws(() => concurrency(1, { lockoutMs: 5 }), /unknown option lockoutMs/);
    assert.throws(() => concurrency(1, { store: "memory://" }), /name is undefined/);
    assert.throws(() => concurrency(1, { name: "a", store: () => 1 }), /store can only count calls/);
    await assert.rejects(concurrency(1).run("a", Promise.resolve()), /job is an object/);
    await assert.rejects(concurrency(1).hold("a", { timeoutMs: -1 }), /timeoutMs is -1/);
    await assert.rejects(concurrency(1).hold(undefined), /key/);
  });
}

test("clearLimits invalidates leases", async () => {
  const [attached, other] = [concurrency(1), concurrency(1, { name: "other", store: "memory://" })];
  rateLimit(attached, { key: () => "a" });
  const old = [await attached.hold("a"), await other.hold("a")];
  await clearLimits();
  assert.deepEqual([await attached.inFlight("a"), await other.inFlight("a")], [0, 1]);
  await clearLimits({ everything: true });
  await other.run("a", async () => {
    await old[1].release();
    await assert.rejects(other.hold("a"), DENIED);
  });
});

test("disableLimits grants leases that count for nothing", async () => {
  const jobs = concurrency(1);
  const enable = disableLimits({ everything: true });
  const leases = await Promise.all([jobs.hold("a"), jobs.hold("a"), jobs.withLimit(0).hold("a")]).finally(enable);
  await jobs.run("a", async () => {
    await leases[0].release();
    await assert.rejects(jobs.hold("a"), DENIED);
  });
});

test("timeouts follow setClock, and leases outlast its steps", async (context) => {
  const [jobs, clock] = [concurrency(1), new ManualClock(7)];
  context.after(setClock(clock));
  const lease = await jobs.hold("a");
  const waiting = jobs.hold("a", { timeoutMs: 3_600_000 });
  clock.advance(3_600_000);
  await assert.rejects(waiting, DENIED);
  assert.equal(lease.decision.atMs, 7);
});
