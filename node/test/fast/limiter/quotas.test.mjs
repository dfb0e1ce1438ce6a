// Views, true costs, blocks and calls over several limiters, in both builds.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { assertParts } from "../../support/instances.mjs";
import { builds, quotaCases } from "../../support/builds.mjs";
import { replayQuotas } from "../../support/replay.mjs";

// Many cases fill a limiter on purpose.
for (const [, { onWarning }] of builds) onWarning(() => {});

for (const [name, api] of builds) {
  const { Limiter, ManualClock, checkAll, consumeAll, internal, shared, slidingWindow } = api;

  test(`${name}: every result equals the vectors of quotas`, () => {
    for (const [hasParts, loaded] of [[false, 1], [true, 3]]) {
      const cases = quotaCases.filter(({ steps }) => steps.some(({ op }) => op === "check_all") === hasParts);
      const { failures, steps } = replayQuotas(api, cases);
      assert.equal(failures.length, 0, failures.slice(0, 10).join("\n"));
      assert.ok(steps > 100, `${steps} steps`);
      if (name === "wasm") assertParts(loaded);
    }
  });

  test(`${name}: a view works after thousands of others, and ends with its limiter`, () => {
    const limiter = new Limiter("sliding 5/day");
    const [first, other] = [limiter.withLimits(slidingWindow({ limit: 9, windowMs: 86_400_000 })), limiter.withLimits("sliding 7/day")];
    first.check("ada", 2);
    for (let limit = 10; limit < 2200; limit++) assert.equal(first.withLimits(`sliding ${limit}/day`).remaining("ada"), limit - 2);
    assert.deepEqual([first.remaining("ada"), String(first), internal.originalOf(first) === limiter], [7, "sliding 9/day", true]);
    limiter.withLimits("sliding 7/day")[Symbol.dispose]();
    assert.equal(other.remaining("ada"), 5, "a view ends only itself");
    limiter[Symbol.dispose]();
    new Limiter("1/366d");
    for (const view of [first, other]) assert.throws(() => view.check("ada"), { code: "disposed" });
  });

  test(`${name}: consumeAll waits for the slowest part, holds nothing meanwhile, and can be aborted`, async () => {
    const clock = new ManualClock(0);
    const [requests, tokens] = ["sliding 10/day", "bucket 100 + 1/s"].map((limit) => new Limiter(limit, { clock }));
    const [parts, controller] = [[[requests, "ada"], [tokens, "ada", 60]], new AbortController()];
    const held = await consumeAll(parts, { timeoutMs: 0 });
    const late = await consumeAll(parts, { timeoutMs: 19_999 });
    assert.deepEqual([late.index, late.refusal.timedOut], [1, true]);
    const aborted = consumeAll(parts, { timeoutMs: Infinity, signal: controller.signal });
    const waited = consumeAll(parts, { timeoutMs: 20_000 });
    controller.abort();
    await assert.rejects(aborted, { name: "AbortError" });
    await turn();
    assert.equal(requests.remaining("ada"), 9);
    clock.set(20_000);
    assert.deepEqual((await waited).decisions.map(({ remaining, atMs }) => [remaining, atMs]), [[8, 20_000], [0, 20_000]]);
    const woken = consumeAll(parts, { timeoutMs: Infinity });
    tokens.settle("ada", held.decisions[1], 0);
    assert.equal(internal.undo(tokens, "ada", (await woken).decisions[1]), 60);
    if (name === "wasm") assertParts(3);
  });

  test(`${name}: the first checkAll of a limiter does not disturb the calls that wait for it`, async () => {
    const clock = new ManualClock(0);
    const limiter = new Limiter("sliding 2/minute", { clock });
    limiter.check("ada", 2);
    const passed = [];
    for (const call of [1, 2]) limiter.consume("ada", { timeoutMs: Infinity }).then(() => passed.push(call));
    assert.ok(checkAll([[limiter, "bob"]]).allowed);
    clock.set(60_000);
    await turn();
    assert.deepEqual(passed, [1, 2]);
  });

  test(`${name}: a clock or a key's getter that calls checkAll does not disturb the outer call`, () => {
    const other = new Limiter("sliding 1000/day");
    const reenter = (result) => (checkAll([[other, "eve", 7], [other, ["eve", "x"], 9]]), result);
    const clock = () => reenter(0);
    const [first, second] = [1, 2].map(() => new Limiter("sliding 100/day", { clock }));
    const key = Object.defineProperty(["team"], 1, { get: () => reenter("bob") });
    const held = checkAll([[first, "ada", 2], [second, key, 3]]);
    assert.deepEqual([first.remaining("ada"), second.remaining(["team", "bob"])], [98, 97]);
    assert.deepEqual([held.settle(second, 5), held.cancel(), second.remaining(["team", "bob"])], [2, -2, 95]);
  });

  test(`${name}: calls in flight keep their own parts`, async () => {
    const clock = new ManualClock(0);
    const limiter = new Limiter("sliding 5/minute", { clock });
    limiter.check("ada", 5);
    const waiting = consumeAll([[limiter, "ada", 2], [limiter, "bob", 3]], { timeoutMs: Infinity });
    const held = checkAll([[limiter, "eve", 4], [limiter, "joe", 1]]);
    clock.set(60_000);
    assert.deepEqual((await waiting).decisions.map(({ cost }) => cost), [2, 3]);
    held.cancel();
    assert.deepEqual(["ada", "bob"].map((key) => limiter.remaining(key)), [3, 2]);
  });

  test(`${name}: checkAll takes any number of parts, and answers later only with a shared limiter`, async () => {
    const limiter = new Limiter("sliding 1000/day");
    for (const length of [0, 64, 130]) {
      const { decisions } = checkAll(Array.from({ length }, (_, part) => [limiter, [length, part], part + 1]));
      assert.deepEqual(decisions.map(({ cost }) => cost), Array.from({ length }, (_, part) => part + 1));
    }
    const stored = shared("sliding 1/day", { name: "parts", store: "memory://" });
    const [first, second] = [1, 2].map(() => checkAll([[limiter, "ada"], [stored, "ada"]]));
    assert.ok(first instanceof Promise);
    assert.deepEqual([(await first).allowed, (await second).index, limiter.remaining("ada")], [true, 1, 999]);
  });

  test(`${name}: wrong arguments name the value`, () => {
    const limiter = new Limiter("5/366d");
    const decision = limiter.check("ada");
    for (const [call, code, message] of [
      [() => limiter.block("ada", 5), "wrong_type", /^write block\(key, { ms: 5 }\)/],
      [() => limiter.block("ada", { ms: -1 }), "malformed", /^ms is -1, must/],
      [() => limiter.block("ada", { ms: NaN }), "not_an_integer", /^ms is NaN.* from 1 /],
      [() => limiter.settle("ada", decision, -1), "malformed", /^cost is -1, must be from 0/],
      [() => limiter.settle("ada", decision), "not_an_integer", /^cost is undefined.* from 0 /],
      [() => limiter.withLimits(undefined), "wrong_type", /^policies is undefined/],
      [() => new Limiter("5/day", { lockoutMs: -5 }), "malformed", /^lockoutMs is -5, must/],
      [() => shared("5/day", { name: "a", store: "memory://", lockoutMs: 0 }), "malformed", /^lockoutMs is 0, must/],
      [() => shared("5/day", { name: "a", store: () => 1, lockoutMs: 5 }), "unsupported", /^lockoutMs needs/],
      [() => checkAll([limiter, "ada"]), "wrong_type", /^parts\[0\] is an object, must be \[limiter, key\]/],
      [() => checkAll([["ada", limiter]]), "wrong_type", /^parts\[0\]\[0\] is "ada"/],
      [() => checkAll([1, 2].map((ms) => [new Limiter("1/s", { clock: () => ms }), "ada"])), "wrong_type", /different clocks/],
    ]) assert.throws(call, { code, message });
    assert.equal(limiter.remaining("ada"), 4);
  });
}
