// Acquire and release in a concurrency limit: `node concurrency.mjs REDIS_URL`.
import assert from "node:assert";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import Redis from "ioredis";
import { Limiter } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { Semaphore } from "redis-semaphore";
import { compare } from "./rounds.mjs";

const store = process.argv[2];
assert(store, "usage: node concurrency.mjs REDIS_URL");
const [PLACES, TURNS, POLICY] = [5, 6, "1000000000/hour"];
const keys = Array.from({ length: 1000 }, (_, index) => `user:${index}`);
const job = () => {};

const elapsed = () => performance.now() / 1000;

/** Returns a side that makes `calls` awaited calls in each turn, and times them with `clock`. */
const side =
  (call, calls, inFlight = 1, clock = elapsed) =>
  async () => {
    const began = clock();
    let next = 0;
    await Promise.all(
      Array.from({ length: inFlight }, async () => {
        while (next < calls) await call(keys[next++ % keys.length]);
      }),
    );
    return (clock() - began) / calls;
  };

await compare("in memory", "an awaited `Limiter.check`", TURNS, () => {
  const [jobs, limiter] = [concurrency(PLACES), new Limiter(POLICY)];
  return [(key) => jobs.run(key, job), (key) => limiter.check(key)].map((call) => side(call, 20_000));
});

const admin = new Redis(store);
const serverInfo = async (name) => Number(new RegExp(`${name}:(\\d+)`).exec(await admin.info())[1]);
const pid = await serverInfo("process_id");
const serverCpu = () => Number(readFileSync(`/proc/${pid}/schedstat`, "utf8").split(" ")[0]) / 1e9;

/** Returns the mean number of round trips of a sequential call. Redis reads its socket once for each. */
async function roundTrips(call) {
  const CALLS = 1000;
  // The first call connects, and loads the scripts.
  await call(keys[0]);
  const before = await serverInfo("total_reads_processed");
  await side(call, CALLS)();
  // One of the reads is that of INFO.
  return ((await serverInfo("total_reads_processed")) - before - 1) / CALLS;
}

for (const [what, calls, inFlight] of [
  ["Redis, sequential", 200, 1],
  ["Redis, 64 in flight", 1280, 64],
]) {
  // Failing closed makes a store error end the benchmark.
  const jobs = concurrency(PLACES, { name: "bench", store, onStoreError: "deny" });
  const client = new Redis(store, { enableAutoPipelining: inFlight > 1 });
  async function theirs(key) {
    const semaphore = new Semaphore(client, key, PLACES);
    await semaphore.acquire();
    await semaphore.release();
  }
  const ours = (key) => jobs.run(key, job);
  if (inFlight === 1) {
    // The page has no unit for a count, so this is not a row.
    const [ourTrips, theirTrips] = [await roundTrips(ours), await roundTrips(theirs)];
    console.error(`Round trips to acquire and release: ${ourTrips} (redis-semaphore: ${theirTrips})`);
    assert.equal(Math.round(ourTrips * 10) / 10, 2);
  }
  await compare(what, "redis-semaphore", TURNS, () => [ours, theirs].map((call) => side(call, calls, inFlight)));
  if (inFlight === 1) {
    await compare("Redis server CPU time", "redis-semaphore", TURNS, () =>
      [ours, theirs].map((call) => side(call, 500, 1, serverCpu)),
    );
  }
  client.disconnect();
}

/** Referenced here, because a lease that is garbage-collected is released. */
const held = [];

await compare("Redis server CPU time, 900 holders", "5 holders", TURNS, async () => {
  // The leases are long, so that no renewal adds to the time.
  const jobs = concurrency(1000, { name: "bench", store, onStoreError: "deny", leaseMs: 3_600_000 });
  const sides = [];
  for (const holders of [900, 5]) {
    const key = `holders:${holders}`;
    for (let count = 0; count < holders; count++) {
      held.push(await jobs.hold(key));
      // Grants of the same millisecond would share one entry in the store.
      await sleep(2);
    }
    sides.push(side(() => jobs.run(key, job), 500, 1, serverCpu));
  }
  return sides;
});
await Promise.all(held.map((lease) => lease.release()));
admin.disconnect();
