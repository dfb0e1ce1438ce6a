// Many calls at a time: those that wait for permits, and checks in Redis. `node bench-tasks.mjs REDIS_URL`
import Redis from "ioredis";
import { TokenBucket } from "limiter";
import assert from "node:assert";
import flexible from "rate-limiter-flexible";
import { Limiter, shared } from "ratelimit-rs";
import { compare, processorSeconds } from "./bench-rounds.mjs";

async function waiting() {
  const [calls, capacity, perSecond] = [5000, 100, 20_000];
  const cost = async (wait) => (await processorSeconds(() => Promise.all(Array.from({ length: calls }, wait)))) / calls;
  const ours = () => {
    const limiter = new Limiter(`bucket ${capacity} + ${perSecond}/second`);
    return cost(() => limiter.consume("api", { timeoutMs: Infinity }));
  };
  const theirs = () => {
    const bucket = new TokenBucket({ bucketSize: capacity, tokensPerInterval: perSecond, interval: "second" });
    bucket.content = capacity;
    return cost(() => bucket.removeTokens(1));
  };
  await compare("`consume`, a permit while 5,000 calls wait", "limiter", ours, theirs);
}

async function inRedis(store) {
  const [calls, tasks] = [20_000, 64];
  const side = (call) => async () => {
    const began = performance.now();
    await Promise.all(Array.from({ length: tasks }, async (_, first) => {
      for (let number = first; number < calls; number += tasks) await call(`user:${number % 1000}`);
    }));
    return (performance.now() - began) / 1000 / calls;
  };
  const storeClient = new Redis(store, { enableAutoPipelining: true });
  const theirs = new flexible.RateLimiterRedis({ storeClient, points: 4e9, duration: 3600 });
  const ours = shared("4000000000/hour", { name: "bench", store });
  await ours.ready(5000);
  const check = async (key) => assert(!(await ours.check(key)).degraded, "Redis did not decide");
  await compare("`check` in Redis, 64 at a time", "rate-limiter-flexible", side(check), side((key) => theirs.consume(key)));
  storeClient.disconnect();
}

await waiting();
await inRedis(process.argv[2] ?? assert.fail("needs the address of a Redis server"));
