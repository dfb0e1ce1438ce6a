// Acquire and release in a concurrency limit: `node concurrency.mjs REDIS_URL`.
import assert from "node:assert";
import Redis from "ioredis";
import { Limiter, shared } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { Semaphore } from "redis-semaphore";
import { compare } from "./rounds.mjs";

const store = process.argv[2];
assert(store, "usage: node concurrency.mjs REDIS_URL");
const [PLACES, TURNS, POLICY] = [5, 6, "1000000000/hour"];
const keys = Array.from({ length: 1000 }, (_, index) => `user:${index}`);
const job = () => {};

/** Returns a side that makes `calls` awaited calls in each turn. */
const side =
  (call, calls, inFlight = 1) =>
  async () => {
    const began = performance.now();
    let next = 0;
    await Promise.all(
      Array.from({ length: inFlight }, async () => {
        while (next < calls) await call(keys[next++ % keys.length]);
      }),
    );
    return (performance.now() - began) / 1000 / calls;
  };

for (const [beside, limiter] of [
  ["an awaited `Limiter.check`", new Limiter(POLICY)],
  ["a check on `memory://`", shared(POLICY, { name: "bench", store: "memory://" })],
]) {
  const jobs = concurrency(PLACES);
  await compare("in memory", beside, TURNS, () =>
    [(key) => jobs.run(key, job), (key) => limiter.check(key)].map((call) => side(call, 20_000)),
  );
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
  await compare(what, "redis-semaphore", TURNS, () =>
    [(key) => jobs.run(key, job), theirs].map((call) => side(call, calls, inFlight)),
  );
  client.disconnect();
}
