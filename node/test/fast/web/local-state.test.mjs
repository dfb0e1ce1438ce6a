// `clearLimits` clears what the process remembers of each store that it cannot empty.
import assert from "node:assert/strict";
import { test } from "node:test";
import { redisThrough, shared, swapStore } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit } from "ratelimit-rs/fetch";
import { clearLimits } from "ratelimit-rs/testing";
import { table } from "../../support/swap-table.mjs";
import { deadlineMs } from "../../support/time.mjs";
import "../../support/web-warnings.mjs";

const options = { name: "api", onStoreError: "local", deadlineMs };

function forbidden() {
  throw new Error("this test has no database");
}

for (const [kind, store, isCleared] of [
  ["a swap store", swapStore({ load: forbidden, swap: forbidden }), true],
  ["an increment function", forbidden, true],
  ["Redis", redisThrough(forbidden), false],
]) {
  test(`the fallback of a direct limiter in ${kind} is ${isCleared ? "emptied" : "kept"}`, async () => {
    const isAllowed = async () => (await shared("1/year", { ...options, store }).check("ada")).allowed;
    assert.deepEqual([await isAllowed(), await isAllowed()], [true, false]);
    await clearLimits();
    assert.equal(await isAllowed(), isCleared);
  });
}

test("middleware forgets its cached denials", async () => {
  const { rows, functions } = table();
  const limiter = shared("sliding 1/day", { ...options, store: swapStore(functions), refusalMemoryMs: 600_000 });
  const handler = rateLimit(limiter, { key: () => "ada" })(() => new Response());
  const status = async () => (await handler(new Request("http://site/"))).status;
  for (let round = 0; round < 2; round++) {
    assert.deepEqual([await status(), await status()], [200, 429]);
    rows.clear();
    await clearLimits();
  }
});

test("an outage leaves no open breaker and no block to resend", async () => {
  let isDown = true;
  const { functions } = table(() => isDown && forbidden());
  const limiter = shared("sliding 5/day", { ...options, store: swapStore(functions) });
  for (let call = 0; call < 6; call++) await limiter.block("ada", { ms: 600_000 });
  isDown = false;
  await clearLimits();
  for (const expected of [4, 3]) {
    const { remaining, degraded } = await limiter.check("ada");
    assert.deepEqual([remaining, Boolean(degraded)], [expected, false]);
  }
});

test("a lease of an earlier test frees its place", async () => {
  const { rows, functions } = table();
  const jobs = concurrency(1, { ...options, store: swapStore(functions), leaseMs: 3_600_000 });
  await jobs.run("ada", async () => {
    rows.clear();
    await clearLimits();
    assert.equal(await jobs.run("ada", () => jobs.inFlight("ada")), 1);
  });
});
