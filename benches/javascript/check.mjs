// CPU time of a check, the collector's included, and memory for a key. Each pair runs in a process of its own, so that
// none is slow because of what another has left behind.
import assert from "node:assert";
import { execFileSync } from "node:child_process";
import { compare, cpuSeconds, isWanted, report } from "./rounds.mjs";

const [LIMIT, WINDOW_MS] = [1_000_000_000, 3_600_000];
const [KEYS, MANY] = [10_000, 1_000_000];
const [TURNS, CALLS] = [4, 100_000];

const [PREFIX, FIRST] = ["tenant-0001/route-000001/user-", 1_000_000_000];

/** A key of 40 bytes, made afresh as those that come with requests are: flat, and nothing is known of it yet. */
const keyOf = (number) => Buffer.from(PREFIX + (FIRST + number), "latin1").toString("latin1");

/** Each key once. */
const eachOf = (keys) => Array.from({ length: keys }, (_, number) => keyOf(number));

/**
 * Calls in an order of chance, the same in each run: in the order in which they first came a Map's keys lie one behind
 * the other in memory, and no service's requests come so.
 */
function callsOf(stringOf, calls) {
  return Array.from({ length: calls }, () => {
    seed = (Math.imul(seed, 1_664_525) + 1_013_904_223) >>> 0;
    return stringOf(Math.floor((seed / 2 ** 32) * KEYS));
  });
}
let seed = 1;

/** The last answer of a call. Every one is put here: an object that nobody could look at need not be made. */
export let answer;

/** Each way decides for each of the keys. */
const ways = {
  native: (options) => limiterOf("ratelimit-rs", options),
  wasm: (options) => limiterOf("ratelimit-rs/wasm", options),
  wasmStack: (options) => limiterOf("ratelimit-rs/wasm", options, `${LIMIT}/hour; ${LIMIT}/day`),
  async checkAll() {
    const { checkAll, Limiter } = await import("ratelimit-rs");
    const [first, second] = [new Limiter(`${LIMIT}/hour`), new Limiter(`${LIMIT}/day`)];
    return (keys) => {
      for (const key of keys) answer = checkAll([[first, key], [second, key]]);
      assert(answer.allowed);
    };
  },
  async twoChecks() {
    const { Limiter } = await import("ratelimit-rs");
    const [first, second] = [new Limiter(`${LIMIT}/hour`), new Limiter(`${LIMIT}/day`)];
    return (keys) => {
      for (const key of keys) answer = first.check(key).allowed && second.check(key);
      assert(answer.allowed);
    };
  },
  /** What one writes by hand: a Map of counters in one window, and the same object for an answer. */
  async map() {
    const rows = new Map();
    return (keys) => {
      for (const key of keys) answer = decide(key);
    };
    function decide(key) {
      const now = Date.now();
      let row = rows.get(key);
      if (row === undefined || now >= row.end) {
        row = { count: 0, end: now - (now % WINDOW_MS) + WINDOW_MS };
        rows.set(key, row);
      }
      const allowed = row.count < LIMIT;
      if (allowed) row.count += 1;
      const wait = row.end - now;
      return {
        kind: allowed ? "allowed" : "denied", allowed, limit: LIMIT, remaining: LIMIT - row.count,
        retryAfterMs: allowed ? 0 : wait, resetAfterMs: wait, policy: 0, cost: 1, atMs: now,
      };
    }
  },
  async flexible() {
    const { RateLimiterMemory } = (await import("rate-limiter-flexible")).default;
    const limiter = new RateLimiterMemory({ points: LIMIT, duration: WINDOW_MS / 1000 });
    return async (keys) => {
      for (const key of keys) answer = await limiter.consume(key);
    };
  },
  async fast() {
    const { FastRateLimit } = (await import("fast-ratelimit")).default;
    const limiter = new FastRateLimit({ threshold: LIMIT, ttl: WINDOW_MS / 1000 });
    return (keys) => {
      for (const key of keys) answer = limiter.consumeSync(key);
    };
  },
};

async function limiterOf(module, options, policies = `${LIMIT}/hour`) {
  const limiter = new (await import(module)).Limiter(policies, options);
  return (keys) => {
    for (const key of keys) answer = limiter.check(key);
  };
}

const PAIRS = [
  ["Node.js", "rate-limiter-flexible", "native", "flexible"],
  ["Node.js", "a plain `Map`", "native", "map"],
  ["Node.js", "fast-ratelimit", "native", "fast"],
  ["Node.js, reused key strings", "fast-ratelimit", "native", "fast", { reusesStrings: true }],
  ["Node.js, `checkAll`", "our two checks", "checkAll", "twoChecks", { calls: 20_000 }],
  ["WebAssembly", "a plain `Map`", "wasm", "map"],
];

async function pair([what, beside, ours, peer, { reusesStrings = false, calls = CALLS } = {}]) {
  const [run, other] = [await ways[ours](), await ways[peer]()];
  const stored = eachOf(KEYS);
  for (const each of [run, other]) await each(stored);
  // A Map finds a string that it already holds by its cached hash and its address, without reading the characters.
  const stringOf = reusesStrings ? (number) => stored[number] : keyOf;
  const time = async (run) => {
    const keys = callsOf(stringOf, calls);
    // The keys of requests die young. These are all held at once, and to copy the new ones is the collector's work for
    // this bench, not for what it measures; after two passes it leaves them alone.
    for (const type of ["minor", "minor"]) gc({ type });
    return (await cpuSeconds(() => run(keys))) / calls;
  };
  await compare(what, beside, TURNS, () => [() => time(run), () => time(other)]);
  // fast-ratelimit's timers, one for each key, would keep the process alive until the window ends.
  process.stdout.write("", () => process.exit());
}

/** Prints the bytes of the process that a key costs, for as many keys as there are. */
async function bytes(way) {
  const run = await ways[way]({ maxIdentities: 2 * MANY });
  await run(eachOf(1000));
  gc();
  const before = process.memoryUsage().rss;
  // In pieces, so that what the keys themselves took is taken again.
  for (let from = 0; from < MANY; from += 10_000) {
    await run(Array.from({ length: 10_000 }, (_, index) => PREFIX + (2 * FIRST + from + index)));
  }
  gc();
  console.log((process.memoryUsage().rss - before) / MANY);
}

const ask = (...args) => execFileSync(process.execPath, ["--expose-gc", import.meta.filename, ...args], { encoding: "utf8" });

function main() {
  for (const [index, [what, beside]] of PAIRS.entries()) {
    if (isWanted(what, beside)) process.stdout.write(ask("--pair", String(index)));
  }
  const row = ["Node.js, memory per key", "rate-limiter-flexible"];
  if (isWanted(...row)) report(...row, "B", Number(ask("--bytes", "native")), Number(ask("--bytes", "flexible")));
  for (const [what, way] of [["WebAssembly, memory per key", "wasm"], ["WebAssembly, memory per key, two policies", "wasmStack"]]) {
    if (isWanted(what, "")) report(what, "", "B", Number(ask("--bytes", way)), "");
  }
}

const [, , what, which] = process.argv;
if (what === "--pair") await pair(PAIRS[which]);
else if (what === "--bytes") await bytes(which);
else main();
