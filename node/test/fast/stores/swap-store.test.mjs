// The swap store over a Map, in both builds, while its functions work.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { promisify } from "node:util";
import { builds } from "../../support/concurrency-builds.mjs";
import { startApi } from "../../support/paced-api.mjs";
import { rollBackRequests } from "../../support/rolled-back.mjs";
import { answersOf, LIMITS } from "../../support/store-calls.mjs";
import { table } from "../../support/swap-table.mjs";
import { deadlineMs } from "../../support/time.mjs";

const times = (count, call) => Promise.all(Array.from({ length: count }, (_, index) => call(index)));
const countAllowed = (decisions) => decisions.filter(({ allowed }) => allowed).length;

for (const [build, api] of builds) {
  // These tests create many stores from the same source text, as a request handler would.
  api.onWarning(() => {});
  const { concurrency, pacedFetch, shared, swapStore } = api;
  const open = (limit, store, more) => shared(limit, { name: "api", store, ...more });

  test(`${build}: every operation answers as in memory`, async () => {
    for (const limit of LIMITS) {
      const store = swapStore(table(turn).functions);
      const answers = (options) => answersOf(api, limit, { name: "swapped", ...options }, { hasClear: false });
      assert.deepEqual(await answers({ store }), await answers({ store: "memory://" }));
    }
  });

  test(`${build}: sync functions get strings, null for a missing key, and a Unix time`, async () => {
    const swaps = [];
    const store = swapStore({ load: () => swaps.at(-1)?.[2] ?? null, swap: (...args) => swaps.push(args) > 0 });
    const limiter = open("sliding 5/hour", store);
    const decisions = [await limiter.check("ada"), await limiter.check("ada")];
    const [[key, missing, first, expiresAtMs], [sameKey, old]] = swaps;
    assert.match(key, /^rl1:api:[0-9a-f]{12}:\d616461$/);
    assert.deepEqual([missing, sameKey, old, decisions[1].remaining], [null, key, first, 3]);
    assert.equal(expiresAtMs, decisions[0].atMs + 3_600_000 + 300_000);
  });

  test(`${build}: a grant takes two calls, a denial one, and 40 checks at once four`, async () => {
    const { calls, functions } = table(turn);
    const limiter = open("sliding 20/hour", swapStore(functions));
    await limiter.check("ada", 20);
    assert.deepEqual(calls, { load: 1, swap: 1 });
    assert.equal((await limiter.check("ada")).allowed, false);
    assert.deepEqual(calls, { load: 2, swap: 1 });
    assert.equal(countAllowed(await times(40, () => limiter.check("bob"))), 20);
    assert.deepEqual(calls, { load: 4, swap: 3 });
  });

  test(`${build}: stores that contend for a key allow exactly its limit`, async () => {
    const { calls, functions } = table(turn);
    const { load, swap } = functions;
    const limiters = await times(4, () => open("sliding 100/hour", swapStore({ load: (key) => load(key), swap })));
    const decisions = await times(192, (index) => limiters[index % 4].check("ada"));
    assert.deepEqual([countAllowed(decisions), decisions.some(({ degraded }) => degraded)], [100, false]);
    assert.ok(calls.swap > 8, "some swaps were lost");
  });

  test(`${build}: maxConcurrency bounds all limiters of a store together, and defaults to 8`, async () => {
    for (const maxConcurrency of [undefined, 1, 3]) {
      const inFlight = { now: 0, most: 0 };
      const { functions } = table(async () => {
        inFlight.most = Math.max(inFlight.most, ++inFlight.now);
        await turn();
        inFlight.now--;
      });
      const check = (index) =>
        open("5/day", swapStore({ ...functions, maxConcurrency }), { name: `n${index % 5}` }).check(`k${index}`);
      assert.equal(countAllowed(await times(30, check)), 30);
      assert.equal(inFlight.most, maxConcurrency ?? 8);
    }
  });

  test(`${build}: the same functions give the same store, and new ones for each request a warning`, async () => {
    const { load, swap } = table().functions;
    assert.equal(swapStore({ load, swap }), swapStore({ load, swap }));
    assert.notEqual(swapStore({ load, swap }), swapStore({ load: table().functions.load, swap }));
    assert.notEqual(swapStore({ load, swap }), swapStore({ load, swap: table().functions.swap }));
    // The warning comes once in a process, so the other tests would use it up.
    const lines = await run(
      build,
      `
      onWarning(({ code }) => console.log(code));
      let allowed = 0;
      for (let request = 0; request < 12; request++) {
        const store = swapStore({ load: (key) => load(key), swap: (...args) => swap(...args) });
        allowed += (await shared("sliding 5/hour", { name: "api", store }).check("ada")).allowed;
      }
      console.log(allowed);`,
    );
    assert.deepEqual(lines, ["limiter_per_request", "5"]);
  });

  test(`${build}: methods get their object as this, and each instance of a class is a store`, async () => {
    class Adapter {
      #table = table().functions;
      load(key) {
        return this.#table.load(key);
      }
      swap(...args) {
        return this.#table.swap(...args);
      }
    }
    const { load, swap } = table().functions;
    const literal = {
      load,
      async swap(key, old, next) {
        return ((await this.load(key)) ?? null) === old && swap(key, old, next);
      },
    };
    const [one, other] = [new Adapter(), new Adapter()];
    const results = [];
    for (const adapter of [one, other, one, literal]) {
      const { remaining, degraded } = await open("sliding 5/day", swapStore(adapter)).check("ada");
      results.push(degraded ?? remaining);
    }
    assert.deepEqual(results, [4, 4, 3, 4]);
    assert.equal(swapStore(one), swapStore(one));
  });

  test(`${build}: the functions run outside the async context of every request`, async () => {
    assert.deepEqual(await rollBackRequests(api), { allowed: 5, contexts: [], keptByCallers: 30 });
  });

  test(`${build}: clear is unsupported`, async () => {
    const store = swapStore(table().functions);
    for (const limit of [open("5/day", store), concurrency(1, { name: "jobs", store })]) {
      await assert.rejects(limit.clear(), { code: "unsupported", message: /reset each key, or delete the rows/ });
    }
  });

  test(`${build}: checkAt sets the time`, async () => {
    const limiter = open("sliding 1/minute", swapStore(table().functions), { refusalMemoryMs: 0 });
    const allowed = [];
    for (const atMs of [1000, 60_999, 61_000]) allowed.push((await limiter.checkAt("ada", atMs)).allowed);
    assert.deepEqual(allowed, [true, false, true]);
  });

  test(`${build}: a concurrency limit shares its leases and reservations`, async () => {
    const { load, swap } = table(turn).functions;
    const options = { name: "jobs", leaseMs: 3_600_000 };
    const [one, other] = await times(2, () =>
      concurrency(2, { ...options, store: swapStore({ load: (key) => load(key), swap }) }),
    );
    const lease = await one.hold("ada");
    assert.equal((await one.reserve("ada", { id: "export" })).allowed, true);
    await assert.rejects(other.hold("ada"), { name: "RateLimited" });
    assert.equal(await other.release("ada", { id: "export" }), true);
    assert.equal(await other.run("ada", () => one.inFlight("ada")), 2);
    await lease.release();
    assert.equal(await other.inFlight("ada"), 0);
  });

  test(`${build}: pacedFetch takes its permits from the store`, async (context) => {
    const { url, key } = await startApi(context);
    const limiter = open("sliding 5/day", swapStore(table(turn).functions));
    await (await pacedFetch(limiter, { timeoutMs: deadlineMs })(url)).text();
    assert.equal(await limiter.remaining(key), 4);
  });

  test(`${build}: a process exits by itself, even with a lease and a function that never returns`, async () => {
    const lines = await run(
      build,
      `
      onWarning(() => {});
      const store = swapStore({ load, swap });
      const limiter = shared("5/day", { name: "api", store, deadlineMs: 3_600_000 });
      await limiter.ready(3_600_000);
      console.log((await limiter.check("ada")).remaining);
      await concurrency(1, { name: "jobs", store, deadlineMs: 3_600_000 }).hold("ada");
      const hung = swapStore({ load: () => new Promise(() => {}), swap });
      console.log((await shared("5/day", { name: "api", store: hung, deadlineMs: 20 }).check("ada")).decidedBy);`,
    );
    assert.deepEqual(lines, ["4", "local"]);
  });

  test(`${build}: wrong options are rejected`, () => {
    const { load, swap } = table().functions;
    const range = "must be an integer from 1 to 65535";
    for (const [options, message] of [
      [load, "options is a function, must be an object"],
      [{ swap }, "load is undefined, must be a function (key) that returns the key's value"],
      [{ load, swap: "swap" }, 'swap is "swap", must be a function (key, old, next, expiresAtMs)'],
      [{ load, swap, max: 1 }, "unknown option max; expected one of load, swap, maxConcurrency"],
      ...[0, 65_536, 1.5, null].map((maxConcurrency) => [
        { load, swap, maxConcurrency },
        `maxConcurrency is ${maxConcurrency}, ${range}`,
      ]),
    ]) {
      assert.throws(() => swapStore(options), { name: "TypeError", code: "wrong_type", message });
    }
  });
}

/** Runs a program in a process of its own, and returns the lines that it prints. */
async function run(build, program) {
  const start = `
    import { builds } from "../../support/concurrency-builds.mjs";
    import { table } from "../../support/swap-table.mjs";
    const { concurrency, onWarning, shared, swapStore } = Object.fromEntries(builds).${build};
    const { load, swap } = table().functions;`;
  const args = ["--input-type=module", "--eval", start + program];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname, timeout: 120_000 });
  return stdout.trim().split("\n");
}
