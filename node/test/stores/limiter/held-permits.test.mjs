// Settling an estimate: once on the result of checkAll and consumeAll, or in another process with a copy of the decision.
import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { after, test } from "node:test";
import { MessageChannel, receiveMessageOnPort } from "node:worker_threads";
import { builds } from "../../support/builds.mjs";
import { freePort } from "../../support/ports.mjs";
import { startRedis } from "../../support/redis.mjs";
import { deadlineMs } from "../../support/time.mjs";

const redis = await startRedis();
after(() => redis.server.kill("SIGKILL"));

const [BUCKET, SLIDING] = ["bucket 10000 + 1/day", "sliding 10000/day"];

function posted(value) {
  const { port1, port2 } = new MessageChannel();
  port1.postMessage(value);
  return receiveMessageOnPort(port2).message;
}
const COPIES = { json: (value) => JSON.parse(JSON.stringify(value)), structuredClone, posted };

for (const [build, { Limiter, ManualClock, checkAll, consumeAll, shared }] of builds) {
  const inStore = (limit, name, options) =>
    shared(limit, { name, store: build === "native" ? redis.url : "memory://", ...options });

  test(`${build}: a part is settled once, also by concurrent calls`, async () => {
    for (const [index, take] of [checkAll, (parts) => consumeAll(parts, { timeoutMs: 30_000 })].entries()) {
      for (const tokens of [new Limiter(BUCKET), inStore(BUCKET, `once-${index}`)]) {
        await tokens.check("ada", 6000);
        const held = await take([[tokens, "ada", 4000]]);
        const changes = [held.settle(tokens, 500), held.settle(tokens, 500), held.cancel()];
        assert.ok(changes.every((change) => change instanceof Promise !== tokens instanceof Limiter));
        assert.deepEqual([await Promise.all(changes), await tokens.remaining("ada")], [[-3500, 0, 0], 3500]);
      }
    }
  });

  test(`${build}: settle takes all parts of one limiter object, with the keys as they were, and cancel takes the rest`, () => {
    const clock = new ManualClock(0);
    const tokens = new Limiter("100/minute", { clock });
    const view = tokens.withLimits("200/minute");
    const [bytes, list] = [Uint8Array.of(1), ["team", 7]];
    const { settle, cancel } = checkAll([[tokens, bytes, 10], [view, "bob", 30], [tokens, list, 20]]);
    [bytes[0], list[1]] = [2, 8];
    assert.deepEqual([settle(tokens, 25), cancel(), settle(view, 90)], [20, -30, 0]);
    assert.deepEqual([Uint8Array.of(1), ["team", 7], "bob"].map((key) => tokens.remaining(key)), [75, 75, 100]);
    const late = checkAll([[tokens, "eve", 10]]);
    clock.advance(60_000);
    assert.equal(late.cancel(), 0, "the window has ended on the limiter's own clock");
  });

  test(`${build}: an equal view settles, even after the cache has dropped it, unless that is ambiguous`, () => {
    const tokens = new Limiter("sliding 100/day");
    const view = () => tokens.withLimits("sliding 200/day");
    const held = checkAll([[view(), "ada", 30], [tokens, "bob", 30]]);
    for (let permits = 0; permits < 2000; permits++) tokens.withLimits(`sliding ${permits}/day`);
    assert.deepEqual([held.settle(view(), 10), held.cancel()], [-20, -30]);
    const [first, second] = [view(), view()];
    const twice = checkAll([[first, "ada", 30], [second, "team", 30]]);
    assert.throws(() => twice.settle(view(), 10), { code: "malformed", message: /several parts have an equal view/ });
    assert.deepEqual([twice.settle(first, 10), twice.settle(second, 20)], [-20, -10]);
  });

  test(`${build}: a denial has no open parts`, () => {
    const tokens = new Limiter(BUCKET);
    tokens.check("ada", 9000);
    const held = checkAll([[tokens, "ada", 4000]]);
    assert.deepEqual([held.allowed, held.settle(tokens, 500), held.cancel(), tokens.remaining("ada")], [false, 0, 0, 1000]);
  });

  test(`${build}: a wrong cost or limiter closes nothing`, async () => {
    for (const tokens of [new Limiter(SLIDING), inStore(SLIDING, "wrong")]) {
      const held = await checkAll([[tokens, "ada", 4000]]);
      const fails = tokens instanceof Limiter ? assert.throws : assert.rejects;
      for (const cost of [-1, 1.5, NaN, 2 ** 32, undefined, null]) {
        const message = `cost is ${cost}, must be ${Number.isInteger(cost) ? "" : "an integer "}from 0 to 4294967295`;
        await fails(() => held.settle(tokens, cost), { code: "malformed", number: 8, field: "cost", message });
      }
      for (const other of [new Limiter(BUCKET), tokens.withLimits("sliding 7/day"), "ada", undefined]) {
        await fails(() => held.settle(other, 1), { code: "malformed", field: "limiter" });
      }
      assert.equal(await held.cancel(), -4000);
    }
  });

  test(`${build}: a part that fails is closed, and the others are still settled`, async () => {
    for (const tokens of [new Limiter(SLIDING), inStore(SLIDING, "failing")]) {
      const gone = new Limiter(BUCKET);
      const held = await checkAll([[gone, "ada"], [tokens, "ada", 4000]]);
      gone[Symbol.dispose]();
      await assert.rejects(async () => held.cancel(), { code: "disposed" });
      assert.deepEqual([await tokens.remaining("ada"), await held.cancel()], [10_000, 0]);
    }
  });

  test(`${build}: the result still equals its data, and so do its copies`, () => {
    const held = checkAll([[new Limiter(BUCKET), "ada"]]);
    const data = { allowed: true, decisions: held.decisions, refusal: null, index: null };
    for (const copy of [held, ...Object.values(COPIES).map((copy) => copy(held))]) assert.deepEqual(copy, data);
  });

  test(`${build}: a decision that was damaged on its way names the field`, () => {
    const limiter = new Limiter(BUCKET);
    const decision = limiter.check("ada", 4000);
    for (const [damage, message] of [
      [{ atMs: undefined }, /^decision\.atMs is undefined, must/],
      [{ cost: "4000" }, /^decision\.cost is "4000", must/],
      [{ degraded: true, decidedBy: "LOCAL" }, /^decision\.decidedBy is "LOCAL", must/],
    ]) {
      assert.throws(() => limiter.settle("ada", { ...decision, ...damage }, 0), { message });
      assert.throws(() => limiter.refund("ada", { ...decision, ...damage }), { message });
    }
    assert.equal(limiter.remaining("ada"), 6000);
  });
}

const [[, { onWarning, shared }]] = builds;

test("another process settles and refunds the decisions that a job carries", async (context) => {
  const options = { name: "jobs", store: redis.url, deadlineMs };
  const tokens = shared(SLIDING, options);
  const worker = fork(join(import.meta.dirname, "held-worker.mjs"), [SLIDING, JSON.stringify(options)], { serialization: "advanced" });
  context.after(() => worker.kill());
  for (const [key, copy] of Object.entries(COPIES)) {
    worker.send(copy({ key, settled: await tokens.check(key, 4000), refunded: await tokens.check(key, 1000) }));
    assert.deepEqual([(await once(worker, "message"))[0], await tokens.remaining(key)], [[-3500, 1000], 9500], key);
  }
});

test("a copy of a degraded decision refunds nothing in a store that never counted it", async () => {
  onWarning(() => {});
  const tokens = shared(BUCKET, { name: "degraded", store: redis.url });
  await tokens.check("ada", 6000);
  for (const onStoreError of ["allow", "local"]) {
    const cutOff = shared(BUCKET, { name: "degraded", store: `redis://127.0.0.1:${await freePort()}`, onStoreError });
    const decision = await cutOff.check("ada", 1000);
    assert.ok(decision.allowed && decision.degraded);
    for (const copy of Object.values(COPIES)) await tokens.settle("ada", copy(decision), 0);
  }
  assert.equal(await tokens.remaining("ada"), 4000);
});
