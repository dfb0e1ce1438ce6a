// CPU time of a check of `sliding 100/minute`, under the traffic of simulated clients. python/traffic.py has the same
// workload. Each pair runs in a process of its own.
import assert from "node:assert";
import { execFileSync } from "node:child_process";
import { setTimeout } from "node:timers/promises";
import { FastRateLimit } from "fast-ratelimit";
import { Limiter } from "ratelimit-rs";
import { InMemoryRateLimiter } from "rolling-rate-limiter";
import { compare, cpuSeconds, isWanted } from "./rounds.mjs";

const WHAT = "Node.js";
const LIMIT = 100;
const CLIENTS = 100_000;
const ZIPF_EXPONENT = 0.8;
/** A minute at 2,000 calls a second. A round is a whole window, so each has its share of expiry and sweeps. */
const [BATCHES, CALLS_PER_BATCH] = [40, 3000];
/** To shorten the run, a minute's calls are made in a window of this length. */
const WINDOW_MS = 5000;

/** The last result of a call. An object that nobody could read need not be created. */
export let answer;

/** Draws a client by inverting the distribution function of Zipf's law, in its continuous form. */
function newKey() {
  const power = 1 - ZIPF_EXPONENT;
  const rank = (1 + Math.random() * (CLIENTS ** power - 1)) ** (1 / power);
  // A string from a request is flat, whereas a concatenation would be flattened during the check.
  return Buffer.from(`user:${String(Math.floor(rank)).padStart(8, "0")}`).toString("latin1");
}

function side(checkAll) {
  let dueMs = performance.now();
  return async () => {
    dueMs += WINDOW_MS / BATCHES;
    const waitMs = dueMs - performance.now();
    // Late batches mean fewer calls per window, and so shorter logs.
    assert(waitMs > -WINDOW_MS / 5, `a batch is ${Math.round(-waitMs)} ms late: this machine needs a longer window`);
    await setTimeout(Math.max(0, waitMs));
    const keys = Array.from({ length: CALLS_PER_BATCH }, newKey);
    // Two passes promote the keys and the other side's new objects, so that this side does not pay for copying them.
    for (const type of ["minor", "minor"]) globalThis.gc({ type });
    return (await cpuSeconds(() => checkAll(keys))) / CALLS_PER_BATCH;
  };
}

function ours(policy) {
  const limiter = new Limiter(policy);
  return (keys) => {
    for (const key of keys) answer = limiter.check(key);
  };
}

const PEERS = {
  "rolling-rate-limiter"() {
    const limiter = new InMemoryRateLimiter({ interval: WINDOW_MS, maxInInterval: LIMIT });
    return async (keys) => {
      for (const key of keys) answer = await limiter.limit(key);
    };
  },
  "our fixed window"() {
    return ours(`${LIMIT}/${WINDOW_MS}ms`);
  },
  "fast-ratelimit, fixed window"() {
    const limiter = new FastRateLimit({ threshold: LIMIT, ttl: WINDOW_MS / 1000 });
    return (keys) => {
      for (const key of keys) answer = limiter.consumeSync(key);
    };
  },
};

const beside = process.argv[2];
if (beside === undefined) {
  for (const name of Object.keys(PEERS).filter((name) => isWanted(WHAT, name))) {
    process.stdout.write(execFileSync(process.execPath, ["--expose-gc", import.meta.filename, name]));
  }
} else {
  await compare(WHAT, beside, BATCHES, () => [ours(`sliding ${LIMIT}/${WINDOW_MS}ms`), PEERS[beside]()].map(side));
  // The peers' timers would keep the process alive.
  process.stdout.write("", () => process.exit());
}
