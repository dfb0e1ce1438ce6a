// The system clock, manual clocks and clock functions.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { builds } from "../../support/builds.mjs";
import { each } from "../../support/each-build.mjs";
import { assertParts } from "../../support/instances.mjs";

const [[, native]] = builds;

each("the default clock is Unix time", ({ Limiter }) => {
  const limiter = new Limiter("1/hour");
  const before = Date.now();
  const { atMs } = limiter.check("ada");
  // It may lag by its resolution, and the machine's clock may have been set since it was first read.
  assert.ok(Math.abs(atMs - before) < 60_000, `${atMs} is not ${before}`);
  assert.ok(limiter.peek("bob").atMs >= atMs);
});

each("a custom clock is read once for each call that needs the time", ({ Limiter }) => {
  let reads = 0;
  const limiter = new Limiter("100/minute", { clock: () => (reads += 1) });
  assert.equal(reads, 0, "not when it is made");
  const decision = limiter.check("ada");
  limiter.allow("ada");
  limiter.peek("ada");
  limiter.remaining("ada");
  limiter.refund("ada", decision);
  limiter.sweep();
  assert.equal(reads, 6);
  const batch = limiter.checkMany(Array(100).fill("bob"));
  assert.deepEqual(new Set(batch.map(({ atMs }) => atMs)), new Set([7]));
  limiter.reset("ada");
  limiter.clear();
  limiter.checkAt("ada", 5);
  assert.ok(limiter.size + limiter.stats().allowed + limiter.maxIdentities > 0);
  assert.equal(reads, 7);
});

each("a manual clock changes only when it is set", ({ Limiter, ManualClock }) => {
  const clock = new ManualClock(500);
  const limiter = new Limiter("1/second", { clock });
  assert.deepEqual([limiter.allow("ada"), limiter.allow("ada")], [true, false]);
  clock.advance(500);
  assert.ok(limiter.allow("ada"));
  clock.set(5_000);
  assert.equal(limiter.check("ada").atMs, clock.nowMs);
});

each("a wrong time does not change a manual clock", ({ ManualClock }) => {
  const clock = new ManualClock(7);
  const last = 2 ** 52 - 1;
  for (const [move, name, field, told] of [
    [() => new ManualClock(-1), "RangeError", "now_ms", "-1, must be"],
    [() => clock.set(-1), "RangeError", "now_ms", "-1, must be"],
    [() => clock.set(2 ** 60), "RangeError", "now_ms", "1152921504606846976, must be"],
    [() => clock.set("1"), "TypeError", "now_ms", '"1", must be an integer'],
    [() => clock.advance(-1), "RangeError", "ms", "-1, must be"],
    [() => clock.advance(last + 1), "RangeError", "ms", "4503599627370496, must be"],
    [() => clock.advance(0.5), "RangeError", "ms", "0.5, must be an integer"],
    [() => clock.advance(), "TypeError", "ms", "undefined, must be an integer"],
    [() => clock.advance(last), "RangeError", "now_ms", "4503599627370502, must be"],
  ]) {
    assert.throws(move, { name, field, message: `${field.replace("_m", "M")} is ${told} from 0 to 4503599627370495` });
  }
  assert.equal(clock.nowMs, 7);
  clock.advance(last - 7);
  assert.equal(clock.nowMs, last);
});

each("a custom clock that returns a wrong time causes an error", ({ Limiter }) => {
  for (const time of [-1, 2 ** 52]) {
    const limiter = new Limiter("1/second", { clock: () => time });
    assert.throws(() => limiter.check("ada"), { name: "RangeError", code: "out_of_range", field: "now_ms" });
  }
});

test("wasm has needed only its first part for this", () => assertParts(1));

each("a shared limiter on memory:// follows its clock in every call", async ({ ManualClock, consumeAll, shared }) => {
  const clock = new ManualClock(1000);
  const limiter = shared("sliding 2/hour", { name: "clock", store: "memory://", clock });
  await limiter.ready(1000);
  const [checked, charged] = [await limiter.check("ada"), await limiter.charge("ada", 1)];
  assert.deepEqual([checked.atMs, charged.atMs, (await limiter.peek("ada")).retryAfterMs], [1000, 1000, 3_600_000]);
  assert.deepEqual([await limiter.remaining("ada"), (await limiter.usage("ada"))[0].used], [0, 2]);
  assert.deepEqual([await limiter.refund("ada", checked), await limiter.settle("ada", charged, 0)], [1, -1]);
  assert.equal((await limiter.block("ada", { ms: 5000 })).atMs, 6000);
  const granted = [];
  const forEver = { timeoutMs: Infinity };
  limiter
    .withLimits("sliding 9/hour")
    .consume("ada", forEver)
    .then(({ atMs }) => granted.push(atMs));
  consumeAll([[limiter, "ada"]], forEver).then(({ decisions }) => granted.push(decisions[0].atMs));
  for (const [ms, expected] of [
    [4999, []],
    [1, [6000, 6000]],
  ]) {
    clock.advance(ms);
    await turn();
    assert.deepEqual(granted, expected);
  }
  const byFunction = shared("1/day", { name: "function", store: "memory://", clock: () => 7 });
  assert.equal((await byFunction.consume("ada", forEver)).atMs, 7);
});

each("other stores reject a clock", ({ ManualClock, shared }) => {
  for (const store of [() => 1, "file:///none"].slice(0, shared === native.shared ? 2 : 1)) {
    const message = /^clock cannot be given with store, .* use the store "memory:\/\/"$/;
    assert.throws(() => shared("1/day", { name: "api", store, clock: new ManualClock() }), {
      name: "TypeError",
      message,
    });
  }
  assert.throws(
    () => shared("1/day", { name: "api", store: "memory://", clock: 5 }),
    /must be a ManualClock or a function/,
  );
});

each("refunded calls do not drain a bucket on the system clock", ({ Limiter }) => {
  const limiter = new Limiter("bucket 10 + 10/second");
  for (let call = 0; call < 2000; call++) {
    const decision = limiter.check("ada");
    assert.equal(decision.remaining, 9);
    limiter.refund("ada", decision);
  }
});
