// Processor time of a check, the collector's included, and memory for a key. Each pair runs in a process of its own, so
// that none is slow because of what another has left behind.
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { compare, processorSeconds, report, ROUNDS } from "./bench-rounds.mjs";

const WINDOW_MS = 3_600_000;
const [FEWEST, FEW, MANY] = [1000, 10_000, 1_000_000];
const CALLS = 300_000;

const [PREFIX, FIRST] = ["tenant-0001/route-000001/user-", 1_000_000_000];

/** A key of 40 bytes, made afresh as those that come with requests are: flat, and nothing is known of it yet. */
const keyOf = (number) => Buffer.from(PREFIX + (FIRST + number), "latin1").toString("latin1");

/** Each key once. */
const eachOf = (keys) => Array.from({ length: keys }, (_, number) => keyOf(number));

/**
 * Calls in an order of chance, the same in each run: in the order in which they first came a Map's keys lie one behind
 * the other in memory, and no service's requests come so.
 */
function callsOf(keys) {
  return Array.from({ length: CALLS }, () => {
    seed = (Math.imul(seed, 1_664_525) + 1_013_904_223) >>> 0;
    return keyOf(Math.floor((seed / 2 ** 32) * keys));
  });
}
let seed = 1;

/** The last answer of a call. Every one is put here: an object that nobody could look at need not be made. */
export let answer;

/** Each way decides for each of the keys. */
const ways = {
  async native(options, verb) {
    return limiterOf(await import("ratelimit-rs"), options, verb);
  },
  async wasm(options, verb) {
    return limiterOf(await import("ratelimit-rs/wasm"), options, verb);
  },
  /** A store's check has to be awaited. This is what the `await` costs without a store. */
  async awaited() {
    const limiter = new (await import("ratelimit-rs")).Limiter(POLICY);
    return async (keys) => {
      for (const key of keys) answer = await limiter.check(key);
    };
  },
  async shared(_, scheme) {
    const limiter = await sharedIn(scheme);
    return async (keys) => {
      for (const key of keys) answer = await limiter.check(key);
    };
  },
  /** A view for each call, as in the plans guide. */
  async views(_, scheme) {
    const limiter = await sharedIn(scheme);
    return async (keys) => {
      let calls = 0;
      for (const key of keys) answer = await limiter.withLimits(PLANS[calls++ % PLANS.length]).check(key);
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
  async hono() {
    const { MemoryStore } = await import("hono-rate-limiter");
    const store = new MemoryStore();
    store.init({ windowMs: WINDOW_MS });
    return (keys) => {
      for (const key of keys) answer = store.increment(key);
    };
  },
  async flexible() {
    const { RateLimiterMemory } = (await import("rate-limiter-flexible")).default;
    const limiter = new RateLimiterMemory({ points: LIMIT, duration: WINDOW_MS / 1000 });
    return async (keys) => {
      for (const key of keys) answer = await limiter.consume(key);
    };
  },
};

const LIMIT = 1_000_000_000;
const POLICY = `${LIMIT}/hour`;
const PLANS = [1, 2, 3].map((plan) => `${LIMIT - plan}/hour`);

async function sharedIn(scheme) {
  const directory = scheme === "file" ? mkdtempSync(join(process.env.FOLDER ?? tmpdir(), "bench-")) : "";
  if (directory !== "") process.on("exit", () => rmSync(directory, { recursive: true }));
  return (await import("ratelimit-rs")).shared(POLICY, { name: "bench", store: `${scheme}://${directory}` });
}

function limiterOf({ Limiter, fixedWindow }, options, verb) {
  const limiter = new Limiter(fixedWindow({ limit: LIMIT, windowMs: WINDOW_MS }), options);
  if (verb === "checkMany") {
    return (keys) => {
      for (let at = 0; at < keys.length; at += 64) answer = limiter.checkMany(keys.slice(at, at + 64));
    };
  }
  if (verb === "checkEach") {
    // The same lists of decisions as a batch gives.
    return (keys) => {
      for (let at = 0; at < keys.length; at += 64) {
        answer = keys.slice(at, at + 64).map((key) => limiter.check(key));
      }
    };
  }
  return (keys) => {
    for (const key of keys) answer = limiter.check(key);
  };
}

/** The default options, unless so many keys need more room. */
const optionsFor = (keys) => (keys === MANY ? { maxIdentities: 2 * MANY } : {});

const PAIRS = [
  ["native `check`, 10,000 keys", "a plain `Map`", ["native"], ["map"], FEW],
  ["native `check`, 10,000 keys", "hono-rate-limiter", ["native"], ["hono"], FEW],
  ["native `check`, 10,000 keys", "rate-limiter-flexible", ["native"], ["flexible"], FEW],
  ["native `check`, a million keys", "a plain `Map`", ["native"], ["map"], MANY],
  ["native `check`, a million keys", "hono-rate-limiter", ["native"], ["hono"], MANY],
  ["wasm `check`, 10,000 keys", "a plain `Map`", ["wasm"], ["map"], FEW],
  ["wasm `check`, a million keys", "a plain `Map`", ["wasm"], ["map"], MANY],
  ["native `checkMany`, 64 keys", "our single checks", ["native", "checkMany"], ["native", "checkEach"], FEW],
  ...[
    ["`await shared(…).check`, `memory://`", ["shared", "memory"]],
    ["`await shared(…).check`, `file://`", ["shared", "file"]],
    ["`await withLimits(text).check`, `memory://`", ["views", "memory"]],
  ].flatMap(([what, ours]) => [
    [what, "`Limiter.check`", ours, ["native"], FEWEST],
    [what, "`await Limiter.check`", ours, ["awaited"], FEWEST],
  ]),
];

async function pair([what, beside, ours, peer, keys]) {
  const [run, other] = await Promise.all([ours, peer].map(([way, verb]) => ways[way](optionsFor(keys), verb)));
  for (const each of [run, other]) await each(eachOf(keys));
  const time = async (run) => {
    const fresh = callsOf(keys);
    // The keys of requests die young. These are all held at once, and to copy the new ones is the collector's work for
    // this bench, not for what it measures; after two passes it leaves them alone.
    for (const type of ["minor", "minor"]) gc({ type });
    return (await processorSeconds(() => run(fresh))) / CALLS;
  };
  await compare(what, beside, () => time(run), () => time(other));
}

/** Prints the bytes of the process that a key costs, for as many keys as there are. */
async function bytes(way) {
  const run = await ways[way](optionsFor(MANY));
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
  for (const index of PAIRS.keys()) process.stdout.write(ask("--pair", String(index)));
  for (let round = 0; round < Math.min(ROUNDS, 3); round++) {
    report("native, memory for a key", "hono-rate-limiter", "B", Number(ask("--bytes", "native")), Number(ask("--bytes", "hono")));
  }
}

const [, , what, which] = process.argv;
if (what === "--pair") await pair(PAIRS[which]);
else if (what === "--bytes") await bytes(which);
else main();
