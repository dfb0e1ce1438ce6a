// The store options of plans, and which plans share a counter.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { ManualClock, redisThrough, shared } from "ratelimit-rs";
import { decisions, rateLimit } from "ratelimit-rs/fetch";
import { expectWarnings, warnings } from "../../support/web-warnings.mjs";
import { deadlineMs } from "../../support/time.mjs";

const ONCE = "sliding 1/day";

/** Sends one request for each plan through one middleware, and returns the statuses. */
async function statusesOf(plans, options) {
  const handler = rateLimit((_, plan) => plan, { key: () => "ada", ...options })(() => new Response());
  const statuses = [];
  for (const plan of plans) statuses.push((await handler(new Request("http://site/"), plan)).status);
  return statuses;
}

test("a plan's onStoreError holds, whichever plan came first, in its own store or the middleware's", async () => {
  const store = redisThrough(() => Promise.reject(new Error("down")));
  for (const [own, outer] of [[{ name: "own", store, deadlineMs }, {}], [{}, { name: "outer", store, deadlineMs }]]) {
    const plans = ["allow", "deny", "local", "local", "allow"].map((onStoreError) => ({ limit: ONCE, onStoreError, ...own }));
    assert.deepEqual(await statusesOf(plans, outer), [200, 429, 200, 429, 200]);
  }
});

test("a plan's store option needs a store, which may be undefined as in development", async () => {
  const plan = { limit: ONCE, onStoreError: "deny" };
  assert.deepEqual(await statusesOf([plan, ONCE], { store: undefined }), [200, 429]);
  await assert.rejects(statusesOf([plan]), { message: /^onStoreError needs store/ });
});

test("plans that differ only in their store each use their own", async () => {
  const calls = [];
  const stores = [undefined, "memory://", () => calls.push("one"), () => calls.push("other")];
  await statusesOf(stores.map((store) => ({ limit: "5/366d", name: "own", store, deadlineMs })));
  assert.deepEqual(calls, ["one", "other"]);
  assert.equal(await shared("5/366d", { name: "own", store: "memory://" }).remaining("ada"), 4);
});

test("a plan that is turned off does not take the store from an equal one", async () => {
  await statusesOf([{ limit: ONCE, enabled: false }, ONCE], { name: "off", store: "memory://" });
  assert.equal(await shared(ONCE, { name: "off", store: "memory://" }).remaining("ada"), 0);
});

test("equal plans share a counter in memory, whatever their other options", async () => {
  const others = [{ clock: () => Date.now() }, { store: undefined, onStoreError: "deny", deadlineMs: 5 }, { maxIdentities: 9 }];
  const plans = [ONCE, ...others.map((options) => ({ limit: "sliding 1 per day", ...options }))];
  assert.deepEqual(await statusesOf(plans), [200, 429, 429, 429]);
  expectWarnings(/^ignored_option: maxIdentities/);
  const stored = ["allow", "deny"].map((onStoreError) => ({ limit: ONCE, onStoreError }));
  assert.deepEqual(await statusesOf(stored, { name: "equal", store: "memory://" }), [200, 429]);
});

test("over a function store, a plan without its own name gets Python's suffix", async () => {
  const keys = [];
  const store = (key) => (keys.push(key), 1);
  await statusesOf(["3/day", { limit: "100 per 15m" }, { limit: "3/day", name: "api" }], { name: "api", store, deadlineMs });
  for (const name of ["api-fixed-3-day", "api-fixed-100-15m", "api"]) await shared("1/day", { name, store, deadlineMs }).check("ada");
  assert.deepEqual(keys.slice(0, 3), keys.slice(3));
  assert.equal(new Set(keys).size, 3);
});

test("plans whose store is built for each request warn, and do not stay in memory", async () => {
  const stores = [];
  function plan() {
    const store = () => stores.length;
    stores.push(new WeakRef(store));
    return { limit: "150/366d", store, deadlineMs };
  }
  const handler = rateLimit(plan, { name: "api", key: () => "ada" })(() => new Response());
  for (let call = 0; call < 150; call++) await handler(new Request("http://site/"));
  setFlagsFromString("--expose-gc");
  const alive = () => stores.filter((store) => store.deref()).length;
  for (let round = 0; round < 100 && alive() >= 10; round++) {
    await new Promise((resolve) => setTimeout(resolve, 50)).then(nextTurn);
    // With an argument, even `undefined`, it would collect only young objects.
    runInNewContext("gc")();
  }
  assert.ok(alive() < 10);
  assert.equal((await handler(new Request("http://site/"))).status, 429);
  assert.ok(warnings.some(({ code }) => code === "limiter_per_request"));
});

test("plans whose store is built for each request share a local fallback, which takes their refunds", async () => {
  for (const make of [() => () => Promise.reject(new Error("down")), () => redisThrough(() => Promise.reject(new Error("down")))]) {
    const plans = [1, 2, 3].map(() => ({ limit: "2/366d", store: make(), onStoreError: "local" }));
    assert.deepEqual(await statusesOf(plans, { name: "api" }), [200, 200, 429]);
  }
  const plan = () => ({ limit: ONCE, store: redisThrough(() => Promise.reject(new Error("down"))), onStoreError: "local" });
  const handler = rateLimit(plan, { name: "api", key: () => "ada", refundIf: [[200, 200]] })((request, status) =>
    new Response(decisions(request)[0].decidedBy, { status }));
  const responses = [];
  for (const status of [200, 200, 401, 200]) responses.push(await handler(new Request("http://site/"), status));
  assert.deepEqual([responses.map(({ status }) => status), await responses[1].text()], [[200, 200, 401, 429], "local"]);
});

test("a middleware on memory:// follows its clock, with a plan too", async () => {
  for (const [name, limit] of [["clock", "1/month"], ["plan-clock", () => "1/month"]]) {
    const clock = new ManualClock(0);
    const handler = rateLimit(limit, { name, store: "memory://", key: () => "ada", clock })(() => new Response());
    for (const [ms, status] of [[0, 200], [31 * 86_400_000 - 1, 429], [1, 200]]) {
      clock.advance(ms);
      assert.equal((await handler(new Request("http://site/"))).status, status);
    }
  }
});

test("a plan whose limit is changed in place follows the change, and an unchanged one keeps its counters", async () => {
  const policy = { algorithm: "sliding_window", limit: 1, windowMs: 86_400_000 };
  for (const [plan, setCount] of [
    [{ limit: ONCE }, (plan, count) => (plan.limit = `sliding ${count}/day`)],
    [{ max: 1, windowMs: 1000, clock: () => 0 }, (plan, count) => (plan.max = count)],
    [{}, (plan, count) => (plan.limit = () => `sliding ${count}/day`)],
    [{ limit: [policy] }, (_, count) => (policy.limit = count)],
  ]) {
    function* changing() {
      for (const count of [1, 1, 2, 2, 2, 1]) {
        setCount(plan, count);
        yield plan;
      }
    }
    assert.deepEqual(await statusesOf(changing()), [200, 429, 200, 200, 429, 429]);
  }
  const nested = { limit: () => ONCE };
  assert.deepEqual(await statusesOf([nested, nested]), [200, 429]);
});
