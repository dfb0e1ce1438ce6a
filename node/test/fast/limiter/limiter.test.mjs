import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { runInNewContext } from "node:vm";
import { assertParts } from "../../support/instances.mjs";
import { builds } from "../../support/builds.mjs";
import { each } from "../../support/each-build.mjs";

const [[, native], [, wasm]] = builds;

test("native: the addon is used, and only it can share a limiter", () => {
  assert.ok(Number.isInteger(new native.Limiter("1/s").share().ratelimit));
  assert.throws(() => new wasm.Limiter("1/s").share(), { name: "Error", code: "unsupported" });
});

each("a decision is a plain object with these properties", ({ Limiter }) => {
  const limiter = new Limiter("2/minute");
  const decision = limiter.checkAt("ada", 15_000);
  assert.deepEqual(decision, {
    kind: "allowed", allowed: true, limit: 2, remaining: 1, retryAfterMs: 0, resetAfterMs: 45_000,
    policy: 0, cost: 1, atMs: 15_000,
  });
  assert.equal(Object.getPrototypeOf(decision), Object.prototype);
  assert.deepEqual(JSON.parse(JSON.stringify(decision)), decision);
  assert.equal(limiter.checkAt("ada", 15_000, 3).retryAfterMs, null);
});

each("numbers around 2^31 are exact, in a single check and in a batch", ({ Limiter }) => {
  const around = [2 ** 31 - 2, 2 ** 31 - 1, 2 ** 31, 2 ** 31 + 1];
  for (const limit of [...around, 2 ** 32 - 1]) {
    for (const windowMs of [1000, ...around, 31_622_400_000]) {
      for (const cost of [1, limit]) {
        const limiter = new Limiter({ algorithm: "fixed_window", limit, windowMs });
        const expected = {
          kind: "allowed", allowed: true, limit, remaining: limit - cost, retryAfterMs: 0, resetAfterMs: windowMs,
          policy: 0, cost, atMs: 0,
        };
        assert.deepEqual(limiter.checkAt("ada", 0, cost), expected);
        const denied = { kind: "denied", allowed: false, remaining: limit - cost, retryAfterMs: windowMs };
        assert.deepEqual(limiter.checkAt("ada", 0, limit), { ...expected, ...denied, cost: limit });
        assert.deepEqual(limiter.peekAt("bob", 0, cost), expected);
      }
    }
  }
  const limiter = new Limiter("4294967295/366d", { clock: () => 0 });
  const costs = limiter.checkMany(["ada", "bob", "ada"], 2 ** 31);
  assert.ok(costs.every(({ cost, remaining }) => cost === 2 ** 31 && remaining === 2 ** 31 - 1));
  assert.deepEqual(costs.map(({ retryAfterMs }) => retryAfterMs), [0, 0, 31_622_400_000]);
});

each("an error changes nothing and names the wrong argument", (ours) => {
  const { Limiter, ManualClock, fixedWindow, slidingWindow, tokenBucket, onWarning } = ours;
  const limiter = new Limiter("3/minute", { clock: new ManualClock(0) });
  const key = { name: "TypeError", code: "wrong_type", field: "key" };
  for (const wrong of [undefined, null, 1.5, 2 ** 53, NaN, true, {}, Symbol("s"), new Uint16Array(1), new ArrayBuffer(1), [1.5], [true], [["a"]]]) {
    assert.throws(() => limiter.check(wrong), key);
    assert.throws(() => limiter.reset(wrong), key);
    assert.throws(() => limiter.checkMany(["ada", wrong].concat(Array(100).fill("bob"))), key);
  }
  assert.throws(() => limiter.checkMany(["ada", , "bob"]), key, "a place that is empty");
  for (const wrong of [[, "a"], ["a", , "b"], { [Symbol.toStringTag]: "Uint8Array", length: 0 }]) {
    assert.throws(() => limiter.check(wrong), key, "an empty place is no part, and what calls itself bytes is none");
    assert.throws(() => limiter.checkMany(["ada", wrong, ["bob"]]), key);
  }
  assert.throws(() => limiter.checkMany("ada"), { name: "TypeError", code: "wrong_type", field: "keys" });
  assert.throws(() => limiter.checkMany([], 0), { name: "RangeError", code: "out_of_range", field: "cost" });
  const message = "cost is 1.5, must be an integer from 1 to 4294967295";
  assert.throws(() => limiter.check("ada", 1.5), { name: "RangeError", code: "not_an_integer", number: 7, message });
  for (const wrong of ["1", null, 1n, {}, true, Symbol("s")]) {
    assert.throws(() => limiter.check("ada", wrong), { name: "TypeError", code: "not_an_integer", field: "cost" });
    assert.throws(() => limiter.allow("ada", wrong), { name: "TypeError", code: "not_an_integer" });
    assert.throws(() => limiter.checkAt("ada", wrong), { name: "TypeError", field: "now_ms" });
    assert.throws(() => limiter.checkMany([], wrong), { name: "TypeError", field: "cost" });
  }
  for (const wrong of [0, -1, 2 ** 32, 1e300]) {
    assert.throws(() => limiter.check("ada", wrong), { name: "RangeError", code: "out_of_range", number: 1 });
  }
  for (const wrong of [NaN, Infinity, -Infinity, -0.5]) {
    assert.throws(() => limiter.check("ada", wrong), { name: "RangeError", code: "not_an_integer" });
    assert.throws(() => limiter.peekAt("ada", wrong), { name: "RangeError", field: "now_ms" });
    assert.throws(() => new Limiter("1/s", { maxIdentities: wrong }), { field: "max_identities" });
  }
  assert.throws(() => limiter.checkAt("ada"), { name: "TypeError", field: "now_ms" });
  assert.throws(() => new Limiter("5/minute; 10/0s"), { name: "RangeError", code: "out_of_range", offset: 13 });
  assert.throws(() => new Limiter("10/fortnight"), { code: "policy_syntax", field: "policies", offset: 3 });
  assert.throws(() => new Limiter(fixedWindow({ limit: 1 })), { code: "not_an_integer", field: "window_ms" });
  assert.throws(() => new Limiter(fixedWindow({ limit: "5", perSeconds: 1 })), { name: "TypeError", field: "limit" });
  for (const wrong of [undefined, null, 5, {}, [{}], [null], ["1/s"]]) {
    assert.throws(() => new Limiter(wrong), { name: "TypeError", code: "wrong_type", field: "policies" });
  }
  for (const options of [null, 500, "1"]) {
    const wrong = { name: "TypeError", code: "wrong_type", field: "options" };
    for (const make of [fixedWindow, slidingWindow, tokenBucket, (given) => new Limiter("1/s", given)]) {
      assert.throws(() => make(options), wrong);
    }
    assert.throws(() => fixedWindow(), wrong);
  }
  const both = { limit: 1, perSeconds: 1, windowMs: 1000 };
  assert.throws(() => fixedWindow(both), { name: "TypeError", code: "wrong_type", field: "windowMs" });
  for (const more of [{ refill: 1 }, { refillPeriodMs: 1 }]) {
    const rates = { capacity: 1, refillPerSecond: 1, ...more };
    assert.throws(() => tokenBucket(rates), { name: "TypeError", code: "wrong_type", field: "refillPerSecond" });
  }
  assert.throws(() => onWarning(5), { name: "TypeError", code: "wrong_type", field: "handle" });
  for (const clock of [null, 5, "now", {}]) {
    assert.throws(() => new Limiter("1/s", { clock }), { name: "TypeError", code: "wrong_type", field: "clock" });
  }
  assert.deepEqual(limiter.stats(), { allowed: 0, denied: 0, saturated: 0, exceedsLimit: 0 });
  assert.equal(limiter.size, 0);
});

each("a list of policies with a hole causes an error, and a list is read only once", (ours) => {
  const { Limiter, fixedWindow } = ours;
  const policy = fixedWindow({ limit: 5, perSeconds: 1 });
  const policies = { name: "TypeError", code: "wrong_type", field: "policies" };
  for (const wrong of [[,], [, policy], [policy, , policy], Array(4)]) {
    new Limiter("1/s; 2/s; 3/s; 4/s");
    assert.throws(() => new Limiter(wrong), policies);
  }
  const list = [{ ...policy, get limit() { return list.push(policy), 5; } }];
  assert.equal(String(new Limiter(list)), "fixed 5/second");
});

each("a length of time must be a number, not a value that converts to one", (ours) => {
  const { Limiter, fixedWindow, slidingWindow } = ours;
  for (const [seconds, ms] of [[60, 60_000], [0.5, 500], [1.001, 1001], [0.29, 290], [8.2, 8200], [4.35, 4350]]) {
    assert.equal(fixedWindow({ limit: 1, perSeconds: seconds }).windowMs, ms);
    assert.equal(new Limiter(slidingWindow({ limit: 1, perSeconds: seconds })).policies[0].windowMs, ms);
  }
  for (const perSeconds of ["60", null, 60n, true, [60], Symbol("s")]) {
    const wrong = { name: "TypeError", code: "wrong_type", field: "perSeconds" };
    assert.throws(() => fixedWindow({ limit: 1, perSeconds }), wrong);
  }
  const [range, fraction] = ["out_of_range", "not_whole_milliseconds"];
  for (const [length, code] of [
    [{ windowMs: 2 ** 65 }, range], [{ windowMs: 1e300 }, range], [{ windowMs: 0.5 }, fraction],
    [{ perSeconds: 1e300 }, range], [{ perSeconds: 0.0015 }, fraction],
  ]) {
    const wrong = { name: "RangeError", code, field: "window_ms" };
    assert.throws(() => new Limiter(fixedWindow({ limit: 1, ...length })), wrong);
  }
});

each("an option is read only once", ({ Limiter }) => {
  class Options {
    reads = 0;
    get clock() { return (this.reads += 1) === 1 ? () => 7 : 7; }
  }
  assert.equal(new Limiter("1/s", new Options()).check("ada").atMs, 7);
});

each("an unknown option causes an error that lists the known ones", (ours) => {
  const { Limiter, fixedWindow, slidingWindow, tokenBucket } = ours;
  const window = "limit, perSeconds, windowMs, algorithm";
  const bucket = "capacity, refillPerSecond, refill, refillPeriodMs, algorithm";
  const open = (options) => Limiter.open({ ratelimit: 1 }, options);
  for (const [make, right, wrong, all] of [
    [(given) => new Limiter("1/s", given), { maxIdentities: 5 }, "maxIdentites", "maxIdentities, clock, path, maxWaiters, lockoutMs"],
    [(given) => new Limiter("1/s", given), {}, "algorithm", "maxIdentities, clock, path, maxWaiters, lockoutMs"],
    [open, {}, "maxIdentities", "clock"],
    [fixedWindow, { limit: 1, perSeconds: 60 }, "perSecond", window],
    [slidingWindow, { limit: 1, windowMs: 60 }, "windowMS", window],
    [tokenBucket, { capacity: 1, refillPerSecond: 1 }, "limit", bucket],
    [tokenBucket, { capacity: 1, refill: 1, refillPeriodMs: 1 }, "refillPeriod", bucket],
  ]) {
    const message = `unknown option ${wrong}; expected one of ${all}`;
    const told = { name: "TypeError", code: "wrong_type", number: 0, field: wrong, offset: null, message };
    assert.throws(() => make({ ...right, [wrong]: 1 }), told);
    assert.throws(() => make(Object.assign(Object.create(null), right, { [wrong]: 1 })), told);
    assert.throws(() => make(runInNewContext("given => ({ ...given })")({ ...right, [wrong]: null })), told);
  }
});

each("undefined counts as not given, and an instance of a class can have other properties", (ours) => {
  const { Limiter, ManualClock, fixedWindow, slidingWindow, tokenBucket } = ours;
  class Settings {
    name = "site";
    limit = 3;
    get maxIdentities() { return 7; }
    get perSeconds() { return 60; }
  }
  const limiter = new Limiter(fixedWindow(new Settings()), new Settings());
  assert.deepEqual([String(limiter), limiter.maxIdentities], ["fixed 3/minute", 7]);
  const none = { maxIdentities: undefined, clock: undefined, other: undefined };
  assert.equal(new Limiter("1/s", none).maxIdentities, new Limiter("1/s").maxIdentities);
  assert.equal(new Limiter("1/s", { clock: new ManualClock(5), ...{ maxIdentities: undefined } }).check("a").atMs, 5);
  const rate = { capacity: 10, refill: 3, refillPeriodMs: 60_000 };
  assert.deepEqual(tokenBucket({ ...rate, refillPerSecond: undefined }), tokenBucket(rate));
  for (const [make, given] of [
    [fixedWindow, { limit: 3, perSeconds: 60, windowMs: undefined }],
    [slidingWindow, { limit: 3, perSeconds: undefined, windowMs: 60_000 }],
    [tokenBucket, { ...rate, refillPerSecond: undefined }],
  ]) {
    const [policy] = new Limiter(make(given)).policies;
    assert.deepEqual(new Limiter(policy).policies, [make(policy)], "a policy that was read back may be built upon");
  }
});

each("a class has the name that it is exported with", ({ Limiter, ManualClock }) => {
  assert.deepEqual([Limiter.name, ManualClock.name], ["Limiter", "ManualClock"]);
});

each("refund refuses an object that is not a decision", ({ Limiter }) => {
  const limiter = new Limiter("3/minute", { clock: () => 0 });
  const decision = limiter.check("ada");
  for (const wrong of [undefined, null, 1, {}, { ...decision, kind: "allow" }, { ...decision, cost: 2 ** 33 }]) {
    assert.throws(() => limiter.refund("ada", wrong), ({ code }) => ["wrong_type", "out_of_range"].includes(code));
  }
  assert.equal(limiter.refund("ada", JSON.parse(JSON.stringify(decision))), 1, "a copy will do");
  assert.equal(limiter.refund("ada", decision), 0, "nothing rises above its limit");
});

each("an error shows the wrong value, but not the source of a function", ({ Limiter }) => {
  const limiter = new Limiter("3/minute");
  const wanted = "must be what check returned";
  assert.throws(() => limiter.refund("ada"), { message: `decision is undefined, ${wanted}` });
  assert.throws(() => limiter.refundAt("ada", null, 0), { message: `decision is null, ${wanted}` });
  assert.throws(() => limiter.settle("ada", Promise.resolve(), 1), /write await/);
  const throws = Object.assign(() => 1, { toString() { throw new Error("asked"); } });
  assert.throws(() => limiter.check(throws), { message: /^key is a function, must be/ });
  assert.throws(() => limiter.check("ada", throws), { message: /^cost is a function, must be/ });
});

each("a limiter returns its policies as data and as text", ({ Limiter, fixedWindow, slidingWindow, tokenBucket }) => {
  const policies = [
    fixedWindow({ limit: 100, perSeconds: 60 }),
    slidingWindow({ limit: 3, windowMs: 3_600_000 }),
    tokenBucket({ capacity: 10, refillPerSecond: 1 }),
    tokenBucket({ capacity: 10, refill: 3, refillPeriodMs: 60_000 }),
  ];
  const limiter = new Limiter(policies, { maxIdentities: 5 });
  assert.deepEqual(limiter.policies, policies);
  assert.ok(Object.isFrozen(limiter.policies) && Object.isFrozen(limiter.policies[0]));
  assert.equal(String(limiter), "fixed 100/minute; sliding 3/hour; bucket 10 + 1/second; bucket 10 + 3/minute");
  assert.deepEqual(new Limiter(String(limiter)).policies, policies);
  assert.equal(limiter.maxIdentities, 5);
  assert.deepEqual(new Limiter(policies[0]).policies, [policies[0]]);
});

each("the default number of keys is the exported one", ({ Limiter, DEFAULT_MAX_IDENTITIES }) => {
  assert.equal(new Limiter("1/s").maxIdentities, DEFAULT_MAX_IDENTITIES);
});

each("a limiter that was disposed of throws, and others still work", ({ Limiter }) => {
  const [gone, kept] = [new Limiter("1/366d"), new Limiter("1/366d")];
  gone.check("ada");
  gone[Symbol.dispose]();
  gone[Symbol.dispose]();
  const next = new Limiter("1/366d");
  for (const call of [() => gone.check("ada"), () => gone.size, () => gone.checkMany(["a"]), () => String(gone)]) {
    assert.throws(call, { name: "Error", code: "disposed", field: "limiter" });
  }
  assert.ok(kept.allow("ada") && next.allow("ada"), "its number is another's now, its rows are nobody's");
});

each("a thousand limiters do not affect each other", ({ Limiter }) => {
  const limiters = Array.from({ length: 1000 }, (_, index) => new Limiter(`${index + 1}/day`, { maxIdentities: 10 }));
  limiters.forEach((limiter, index) => assert.equal(limiter.check("ada").remaining, index));
});

each("the table grows to a hundred thousand keys and is then full", ({ Limiter, ManualClock }) => {
  const limiter = new Limiter("1/day", { clock: new ManualClock(1) });
  for (let index = 0; index < 100_000; index++) assert.ok(limiter.allow(`2001:db8::${index}`));
  assert.equal(limiter.check("one more").kind, "saturated");
  assert.equal(limiter.size, 100_000);
  assert.equal(limiter.sweepAt(86_400_000), 100_000);
});

each("errors of common mistakes say what to write", ({ Limiter, fixedWindow }) => {
  const throws = (run, message) => assert.throws(run, { name: "TypeError", message });
  throws(() => new Limiter(["5/minute", "100/hour"]),
    'in a list each item must be a policy. Write several limits as one string: "5/minute; 100/hour"');
  throws(() => new Limiter({ limit: 5, windowMs: 60_000 }), "write new Limiter(fixedWindow({ limit: 5, windowMs: 60000 }))");
  throws(() => fixedWindow(100, 60), "write fixedWindow({ limit: 100, perSeconds: 60 })");
  const { allow, check } = new Limiter("5/minute");
  throws(() => allow("ada"), "allow was called without its limiter. Write limiter.allow(key)");
  throws(() => check("ada"), "check was called without its limiter. Write limiter.check(key)");
});

each("a limiter is saved and restored at the time of its own clock", ({ Limiter, ManualClock, onWarning }) => {
  const clock = new ManualClock(15_000);
  const limiter = new Limiter("2/minute", { clock });
  limiter.check("ada");
  const bytes = limiter.save();
  assert.deepEqual(new Limiter("2/minute", { clock }).restore(bytes), { keys: 1, changedPolicies: 0 });
  const warnings = [];
  onWarning((warning) => warnings.push(warning));
  assert.deepEqual(new Limiter("3/minute", { clock }).restore(bytes), { keys: 0, changedPolicies: 1 });
  onWarning(({ message }) => console.warn(message));
  const message = "changed_policies: 1 of 1 policies start with their full limit, because no saved policy is equal to them";
  assert.deepEqual(warnings, [{ code: "changed_policies", message }]);
  clock.advance(60_000);
  assert.deepEqual(new Limiter("2/minute", { clock }).restore(limiter.save()), { keys: 0, changedPolicies: 0 });
  assert.throws(() => limiter.restore("bytes"), { name: "TypeError", field: "bytes" });
  assert.throws(() => limiter.restore(new Uint8Array(9)), { name: "RangeError", code: "damaged", number: 9 });
});

test("wasm has needed only its first part for this", () => assertParts(1));

each("a full limiter warns once", async ({ Limiter, checkAll, onWarning, shared }) => {
  const calls = [
    (limiter, key) => limiter.check(key),
    (limiter, key) => limiter.allow?.(key) ?? limiter.peek(key).then(() => limiter.charge(key, 1)),
    (limiter, key) => limiter.checkMany?.([key]) ?? limiter.consume(key, { timeoutMs: 0 }),
    (limiter, key) => checkAll([[limiter, key]]),
  ];
  for (const [index, call] of calls.entries()) {
    const options = { name: `full-${index}`, store: "memory://", maxIdentities: 1 };
    for (const limiter of [new Limiter("sliding 1/day", { maxIdentities: 1 }), shared("sliding 1/day", options)]) {
      await turn();
      const warnings = [];
      onWarning((warning) => warnings.push(warning));
      for (const [key, count] of [["ada", 0], ["ada", 0], ["bob", 1], ["eve", 1]]) {
        await call(limiter, key);
        await turn();
        assert.equal(warnings.length, count);
      }
      assert.equal(warnings[0].code, "store");
      assert.match(warnings[0].message, /is full, so new keys are denied as saturated; raise maxIdentities, which is 1$/);
    }
  }
});

each("a large bucket gets its rate in lowest terms", ({ Limiter, tokenBucket }) => {
  const budget = new Limiter(tokenBucket({ capacity: 2e6, refill: 2e6, refillPeriodMs: 30 * 86_400_000 }));
  assert.deepEqual(budget.policies, [tokenBucket({ capacity: 2e6, refill: 1, refillPeriodMs: 1296 })]);
});

each("a bucket that is too small for its rate warns when it is created", ({ Limiter, onWarning, shared }) => {
  const inStore = (limit) => shared(limit, { name: "small-bucket", store: "memory://" });
  for (const create of [(limit) => new Limiter(limit), inStore]) {
    const messages = [];
    onWarning(({ message }) => messages.push(message));
    for (const [limit, count] of [["bucket 50 + 50000/second", 0], ["bucket 10 + 50000/second", 1]]) {
      create(limit);
      assert.equal(messages.filter((text) => text.endsWith("a capacity of 50 would reach its rate")).length, count);
    }
  }
});
