// CPU time of a check in a sliding window whose logs are in their steady state, and of a denial for one hot key. Each pair
// runs in a process of its own.
import { execFileSync } from "node:child_process";
import { setTimeout } from "node:timers/promises";
import { FastRateLimit } from "fast-ratelimit";
import { Limiter } from "ratelimit-rs";
import { InMemoryRateLimiter } from "rolling-rate-limiter";
import { compare, cpuSeconds, isWanted } from "./rounds.mjs";

const KEYS = 10_000;
/** How many grants each log holds. */
const GRANTS = 50;
const MANY = 1_000_000_000;

const keyOf = (number) => Buffer.from(`tenant-7:user:${String(number).padStart(26, "0")}`).toString("latin1");

/** The last result of a call. An object that nobody could read need not be created. */
export let answer;

function ours(policy) {
  const limiter = new Limiter(policy);
  return (keys) => {
    for (const key of keys) answer = limiter.check(key);
  };
}

function rolling(windowMs) {
  const limiter = new InMemoryRateLimiter({ interval: windowMs, maxInInterval: 5000 });
  return async (keys) => {
    for (const key of keys) answer = await limiter.limit(key);
  };
}

/** An exact sliding window written without a library. It never removes a key. */
function plainArrays(windowMs) {
  const logs = new Map();
  function check(key) {
    const now = Date.now();
    let log = logs.get(key);
    if (log === undefined) {
      log = [];
      logs.set(key, log);
    }
    while (log.length > 0 && log[0] + windowMs <= now) log.shift();
    const allowed = log.length < 5000;
    if (allowed) log.push(now);
    return { allowed, remaining: 5000 - log.length, resetAfterMs: log[0] + windowMs - now };
  }
  return (keys) => {
    for (const key of keys) answer = check(key);
  };
}

function fast() {
  const limiter = new FastRateLimit({ threshold: MANY, ttl: 3600 });
  return (keys) => {
    for (const key of keys) answer = limiter.consumeSync(key);
  };
}

/** Returns new strings for all keys, in random order. */
function newKeys() {
  const numbers = Array.from({ length: KEYS }, (_, number) => [Math.random(), number]);
  return numbers.sort(([a], [b]) => a - b).map(([, number]) => keyOf(number));
}

/** Calls each key `GRANTS` times in a window, so that its log stays full while grants keep expiring. */
function steadySide(run, windowMs = 100, passes = 25) {
  // Creating new strings would take longer than a pass may, so a `Map` finds their hashes cached.
  const orders = Array.from({ length: 8 }, newKeys);
  let [count, nextPassMs] = [0, -Infinity];
  async function runPass() {
    while (performance.now() < nextPassMs);
    nextPassMs = performance.now() + windowMs / GRANTS;
    return (await cpuSeconds(() => run(orders[count++ % orders.length]))) / KEYS;
  }
  return async () => {
    if (performance.now() - nextPassMs > windowMs / 10) {
      // The logs are new, or have drained during the other side's turn.
      for (let pass = 0; pass < GRANTS; pass++) await runPass();
    }
    let seconds = 0;
    for (let pass = 0; pass < passes; pass++) seconds += (await runPass()) / passes;
    return seconds;
  };
}

/** Calls one key, which has used up its limit of `GRANTS` in as many different milliseconds. */
async function deniedSide(run) {
  for (let grant = 0; grant < GRANTS; grant++) {
    run([keyOf(0)]);
    await setTimeout(2);
  }
  const keys = Array.from({ length: 10 * KEYS }, () => keyOf(0));
  return async () => (await cpuSeconds(() => run(keys))) / keys.length;
}

const allowed = (beside, other) => [
  "Node.js, sliding window",
  beside,
  () => [steadySide(ours("sliding 5000/100ms")), other()],
];

const PAIRS = [
  // For as many grants, a slow limiter needs a window in which our turn fits between two of its passes.
  allowed("rolling-rate-limiter", () => steadySide(rolling(15_000), 15_000, 1)),
  allowed("a plain `Map` of arrays", () => steadySide(plainArrays(200), 200, 12)),
  allowed("our fixed window", () => steadySide(ours(`${MANY}/hour`))),
  allowed("fast-ratelimit, fixed window", () => steadySide(fast())),
  [
    "Node.js, sliding window, denied key",
    "our fixed window",
    async () => [await deniedSide(ours(`sliding ${GRANTS}/hour`)), await deniedSide(ours(`${GRANTS}/year`))],
  ],
];

if (process.argv[2] === undefined) {
  for (const [index, [what, beside]] of PAIRS.entries()) {
    if (isWanted(what, beside))
      process.stdout.write(execFileSync(process.execPath, [import.meta.filename, `${index}`]));
  }
} else {
  const [what, beside, create] = PAIRS[process.argv[2]];
  await compare(what, beside, 2, create);
  // The peers' timers would keep the process alive.
  process.stdout.write("", () => process.exit());
}
