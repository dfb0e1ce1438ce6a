// Calls that wait for permits, in both builds.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { assertParts } from "../../support/instances.mjs";
import { builds } from "../../support/builds.mjs";

const forEver = { timeoutMs: Infinity };

/** Ends when nothing more happens without the clock. */
const settled = async () => {
  for (let count = 0; count < 3; count++) await turn();
};

/** Counts the timers that are set while `run` runs, and returns the most that were set at once. */
async function timersOf(run) {
  const { setTimeout, clearTimeout } = globalThis;
  const [set, waits] = [new Set(), []];
  let most = 0;
  globalThis.setTimeout = (ended, ms) => {
    const timer = setTimeout(() => (set.delete(timer), ended()), ms);
    set.add(timer);
    waits.push(ms);
    most = Math.max(most, set.size);
    return timer;
  };
  globalThis.clearTimeout = (timer) => (set.delete(timer), clearTimeout(timer));
  try {
    await run();
  } finally {
    Object.assign(globalThis, { setTimeout, clearTimeout });
  }
  return { most, left: set.size, waits };
}

for (const [name, { Limiter, ManualClock }] of builds) {
  test(`${name}: 20 waiters get their permits in their order`, async () => {
    const clock = new ManualClock(0);
    const limiter = new Limiter("3/second", { clock });
    const granted = [];
    const all = Array.from({ length: 20 }, async (_, waiter) => {
      const { allowed, timedOut } = await limiter.consume("ada", forEver);
      assert.deepEqual([allowed, timedOut], [true, undefined]);
      granted.push([waiter, clock.nowMs]);
    });
    for (let second = 0; second < 7; second++) {
      await settled();
      clock.advance(1000);
    }
    await Promise.all(all);
    assert.deepEqual(granted, Array.from({ length: 20 }, (_, waiter) => [waiter, 1000 * Math.floor(waiter / 3)]));
    assert.equal(limiter.stats().denied, 0, "tries are not counted");
  });

  test(`${name}: a bucket is waited for with the system's clock and one timer`, async () => {
    const limiter = new Limiter("bucket 1 + 200/second");
    const { most, left, waits } = await timersOf(async () => {
      const began = performance.now();
      const options = { timeoutMs: 60_000 };
      const all = Array.from({ length: 21 }, (_, waiter) => limiter.consume(waiter % 2 ? "ada" : ["bob"], options));
      assert.ok((await Promise.all(all)).every(({ allowed }) => allowed));
      assert.ok(performance.now() - began >= 45, "10 permits of a key take 50 ms");
    });
    assert.deepEqual([most, left], [1, 0]);
    assert.ok(waits.length <= 3 * 21, `${waits.length} timers were set`);
  });

  test(`${name}: a call whose timer a test runner has removed does not hold up later ones`, async (context) => {
    let nowMs = 0;
    const [left, later] = ["sliding 1/30ms", "sliding 1/40ms"].map((limit) => new Limiter(limit, { clock: () => nowMs }));
    const fake = context.mock.method(globalThis, "setTimeout");
    fake.mock.mockImplementationOnce(() => 0);
    const twice = (limiter) => (limiter.check("ada"), limiter.consume("ada", forEver));
    const first = twice(left);
    await turn();
    const second = twice(later);
    nowMs = 40;
    assert.deepEqual([(await second).allowed, (await first).allowed], [true, true]);
  });

  test(`${name}: a wait that is longer than the timeout fails at once, a shorter one after it`, async () => {
    const clock = new ManualClock(0);
    const limiter = new Limiter("1/second", { clock });
    assert.equal((await limiter.consume("ada", { timeoutMs: 0 })).allowed, true);
    const { kind, allowed, timedOut, retryAfterMs } = await limiter.consume("ada", { timeoutMs: 999 });
    assert.deepEqual([kind, allowed, timedOut, retryAfterMs], ["denied", false, true, 1000]);
    const equal = limiter.consume("ada", { timeoutMs: 1000 });
    const behind = limiter.consume("ada", { timeoutMs: 1000 });
    await settled();
    clock.set(1000);
    assert.deepEqual([(await equal).allowed, (await behind).timedOut], [true, true]);
    const never = await limiter.consume("ada", { cost: 2, timeoutMs: Infinity });
    assert.deepEqual([never.kind, never.timedOut], ["exceeds_limit", undefined]);
  });

  test(`${name}: a large cost at the head is served before those behind it`, async () => {
    const clock = new ManualClock(0);
    const limiter = new Limiter("bucket 5 + 1/second", { clock });
    limiter.check("ada", 5);
    const order = [];
    const all = [5, 1, 1].map(async (cost) => {
      await limiter.consume("ada", { cost, ...forEver });
      order.push([cost, clock.nowMs]);
    });
    for (let second = 0; second < 7; second++) {
      await settled();
      clock.advance(1000);
    }
    await Promise.all(all);
    assert.deepEqual(order, [[5, 5000], [1, 6000], [1, 7000]]);
  });

  test(`${name}: refund, reset, clear and restore wake a waiter`, async () => {
    const clock = new ManualClock(0);
    const limiter = new Limiter("1/day", { clock });
    const empty = limiter.save();
    let decision = limiter.check("ada");
    for (const give of [
      () => limiter.refund("ada", decision), () => limiter.reset("ada"), () => limiter.clear(), () => limiter.restore(empty),
    ]) {
      const waits = limiter.consume("ada", forEver);
      await settled();
      give();
      decision = await waits;
      assert.equal(decision.allowed, true, `${give}`);
    }
  });

  test(`${name}: an abort ends the wait with the signal's reason, and leaves nothing behind`, async () => {
    const limiter = new Limiter("1/366d");
    const decision = limiter.check("ada");
    const controller = new AbortController();
    const { signal } = controller;
    const reason = new Error("the user went away");
    const waits = Array.from({ length: 20 }, () => limiter.consume("ada", { ...forEver, signal }));
    const next = limiter.consume("ada", forEver);
    await settled();
    assert.equal(getEventListeners(signal, "abort").length, 1, "Node.js warns about more than ten");
    // The first waiter can have the permit, but its caller goes in the same turn.
    limiter.refund("ada", decision);
    controller.abort(reason);
    for (const wait of waits) await assert.rejects(wait, (error) => error === reason);
    assert.equal((await next).allowed, true);
    assert.equal(getEventListeners(signal, "abort").length, 0);
    await assert.rejects(limiter.consume("bob", { ...forEver, signal }), (error) => error === reason);
    assert.equal(limiter.remaining("bob"), 1);
    const other = new AbortController();
    await limiter.consume("bob", { ...forEver, signal: other.signal });
    assert.equal(getEventListeners(other.signal, "abort").length, 0);
  });

  test(`${name}: a waiter that is aborted by one that is served with it gives its permits back`, async () => {
    const clock = new ManualClock(0);
    const limiter = new Limiter("2/second", { clock });
    limiter.check("ada", 2);
    const controller = new AbortController();
    const first = limiter.consume("ada", forEver).then(() => controller.abort());
    const second = limiter.consume("ada", { ...forEver, signal: controller.signal });
    await settled();
    clock.set(1000);
    await first;
    await assert.rejects(second, { name: "AbortError" });
    assert.equal(limiter.remaining("ada"), 1);
  });

  test(`${name}: close ends all that wait, and later calls`, async () => {
    const limiter = new Limiter("1/366d");
    limiter.check("ada");
    const waits = Array.from({ length: 5 }, () => limiter.consume("ada", forEver));
    const closed = { code: "closed", number: 12, message: "the limiter is closed, so no call can wait for it" };
    const rejected = waits.map((wait) => assert.rejects(wait, closed));
    limiter.close();
    await Promise.all(rejected);
    await assert.rejects(limiter.consume("ada", forEver), closed);
    assert.equal(limiter.allow("bob"), true, "other calls go on");
    const brief = new Limiter("1/366d");
    brief.check("ada");
    const ended = assert.rejects(brief.consume("ada", forEver), { code: "disposed" });
    brief[Symbol.dispose]();
    await ended;
  });

  test(`${name}: wrong arguments and too many waiters are errors`, async () => {
    const limiter = new Limiter("1/366d", { maxWaiters: 1 });
    const wanted = "must be a number of milliseconds, or Infinity to wait for ever";
    for (const [given, message] of [
      [[undefined], /^options is undefined/],
      [[{}], `timeoutMs is undefined, ${wanted}`],
      [[{ timeoutMs: -1 }], `timeoutMs is -1, ${wanted}`],
      [[{ timeoutMs: NaN }], `timeoutMs is NaN, ${wanted}`],
      [[{ timeoutMs: 1, cost: 0 }], "cost is 0, must be from 1 to 4294967295"],
      [[{ timeoutMs: 1, cost: 1.5 }], /^cost is 1.5/],
      [[{ timeoutMs: 1, signal: 5 }], "signal is 5, must be an AbortSignal"],
      [[{ timeout: 1 }], /^unknown option timeout/],
    ]) await assert.rejects(limiter.consume("ada", ...given), { message });
    assert.throws(() => new Limiter("1/366d", { maxWaiters: -1 }), { message: /^maxWaiters is -1, must be an integer/ });
    limiter.check("ada");
    const waits = assert.rejects(limiter.consume("ada", forEver), { code: "closed" });
    await assert.rejects(limiter.consume("ada", forEver), { code: "too_many_waiters", number: 13 });
    limiter.close();
    await waits;
  });

  test(`${name}: a process lives while a call waits, and ends when none does`, () => {
    const source = name === "wasm" ? "ratelimit-rs/wasm" : "ratelimit-rs";
    const program = `
      import { Limiter } from "${source}";
      const limiter = new Limiter("bucket 1 + 20/second");
      limiter.check("ada");
      limiter.consume("ada", { timeoutMs: Infinity }).then(() => {
        console.log("granted");
        const [daily, controller] = [new Limiter("1/366d"), new AbortController()];
        daily.check("ada");
        daily.consume("ada", { cost: 1, timeoutMs: 2 ** 40, signal: controller.signal }).catch(() => console.log("aborted"));
        controller.abort();
      });`;
    const said = execFileSync(process.execPath, ["--input-type=module", "--eval", program], { cwd: import.meta.dirname });
    assert.equal(String(said), "granted\naborted\n");
  });
}

test("a long wait has a timer of at most 2^31 - 1 ms", async () => {
  const [[, { Limiter }]] = builds;
  const limiter = new Limiter("1/366d");
  const controller = new AbortController();
  limiter.check("ada");
  const { waits, left } = await timersOf(async () => {
    const wait = limiter.consume("ada", { ...forEver, signal: controller.signal });
    await turn();
    controller.abort();
    await assert.rejects(wait);
  });
  assert.ok(waits.every((ms) => ms < 2 ** 31));
  assert.equal(left, 0);
});

test("a refund in another thread wakes a waiter", async () => {
  const [[, { Limiter }]] = builds;
  const limiter = new Limiter("1/366d");
  const decision = limiter.check("ada");
  const wait = limiter.consume("ada", forEver);
  const source = `
    const { Limiter } = require("ratelimit-rs");
    const { workerData } = require("node:worker_threads");
    Limiter.open(workerData.handle).refund("ada", workerData.decision);`;
  new Worker(source, { eval: true, workerData: { handle: limiter.share(), decision } });
  assert.equal((await wait).allowed, true);
});

test("wasm has needed only its first part for this", () => assertParts(1));

test("native: a long wait reads the clock each minute, because timers stop during a suspend", async () => {
  const { Limiter } = new Map(builds).get("native");
  const limiter = new Limiter("sliding 1/day");
  assert.ok(limiter.allow("ada"));
  const { waits } = await timersOf(async () => {
    const waiting = limiter.consume("ada", forEver);
    limiter.close();
    await assert.rejects(waiting);
  });
  assert.equal(waits.length, 1);
  assert.ok(waits[0] <= 60_001, `${waits[0]} ms`);
});
