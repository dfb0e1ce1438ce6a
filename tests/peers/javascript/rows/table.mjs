// The rows of the migration guide, by library. `peer` and `port` each create a side, and both sides get the same `calls`.
// A row has the exact figures of `both`, or those of an `accepted` difference.
import Bottleneck from "bottleneck";
import { rateLimiter } from "hono-rate-limiter";
import { RateLimiter } from "limiter";
import PQueue from "p-queue";
import { RateLimiterMemory } from "rate-limiter-flexible";
import { Limiter } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit } from "ratelimit-rs/hono";
import { blockKeepsCounter, evenGaps, getNeverDenies, oneGuessFewer, pacedGuesser, smoothRefill } from "./accepted.mjs";
import {
  allowedOf,
  crawl,
  guesses,
  HOUR_MS,
  MINUTE_MS,
  minutesLockedOut,
  SECOND_MS,
  startedOf,
  stepsDenied,
  stepsPunished,
} from "./calls.mjs";
import { accountPort, flexibleLogin, guideLogin, loginWithGet, PER_ACCOUNT } from "./logins.mjs";
import {
  BOTTLENECK,
  evaluate,
  examplePolicy,
  execute,
  FLEXIBLE,
  LIMITER,
  oursIn,
  P_QUEUE,
  rowOf,
  UPSTASH,
} from "./page.mjs";
import {
  allows,
  blocks,
  consumes,
  flexibleInOutage,
  flexibleUnion,
  honoWith,
  key,
  lockoutFor,
  portInOutage,
  unionPort,
  upstash,
} from "./sides.mjs";

const FOREVER = { timeoutMs: Infinity };
const TEN_A_MINUTE = { points: 10, duration: 60 };
const RESERVOIR = { reservoir: 100, reservoirRefreshAmount: 100, reservoirRefreshInterval: MINUTE_MS };

export const ROWS = {
  "rate-limiter-flexible": [
    {
      name: "a login, with a guess every second",
      calls: guesses(1000, SECOND_MS),
      peer: flexibleLogin,
      port: guideLogin,
      accepted: oneGuessFewer({ checked: 11, rightPassword: "denied" }, { checked: 10, rightPassword: "denied" }),
    },
    {
      name: "a login, with a guess every minute",
      calls: guesses(1000, MINUTE_MS),
      peer: flexibleLogin,
      port: guideLogin,
      accepted: oneGuessFewer({ checked: 101, rightPassword: "denied" }, { checked: 100, rightPassword: "denied" }),
    },
    {
      name: "a login that keeps `get`",
      calls: guesses(1000, SECOND_MS),
      peer: flexibleLogin,
      port: loginWithGet,
      accepted: getNeverDenies({ checked: 11, rightPassword: "denied" }, { checked: 1000, rightPassword: "welcome" }),
    },
    {
      name: "a login's block of an hour",
      calls: minutesLockedOut(11),
      peer: flexibleLogin,
      port: guideLogin,
      both: 60,
    },
    {
      name: "a short blockDuration as the window, with a call every 6 minutes",
      calls: allowedOf(200, 6 * MINUTE_MS),
      peer: () => consumes(new RateLimiterMemory(PER_ACCOUNT)),
      port: async () => allows(...(await accountPort())),
      accepted: pacedGuesser(100, 200),
    },
    {
      name: "a blockDuration that is longer than the window",
      calls: stepsDenied(allowedOf(11), SECOND_MS),
      peer: () => consumes(new RateLimiterMemory({ ...TEN_A_MINUTE, blockDuration: 600 })),
      port: async () => allows(examplePolicy(FLEXIBLE), await lockoutFor(600)),
      both: 600,
    },
    {
      name: "a blockDuration of 0",
      calls: stepsDenied(allowedOf(11), SECOND_MS),
      peer: () => consumes(new RateLimiterMemory({ ...TEN_A_MINUTE, blockDuration: 0 })),
      port: () => allows(examplePolicy(FLEXIBLE)),
      both: 60,
    },
    {
      name: "a block that is longer than the window",
      calls: stepsPunished(10, SECOND_MS),
      peer: () => blocks(new RateLimiterMemory(TEN_A_MINUTE), "theirs", 600),
      port: () => blocks(new Limiter(examplePolicy(FLEXIBLE)), "ours", 600),
      both: 600,
    },
    {
      name: "a block that is shorter than the window",
      calls: stepsPunished(10, SECOND_MS),
      peer: () => blocks(new RateLimiterMemory(TEN_A_MINUTE), "theirs", 5),
      port: () => blocks(new Limiter(examplePolicy(FLEXIBLE)), "ours", 5),
      accepted: blockKeepsCounter(5, 60),
    },
    {
      name: "a penalty",
      calls: allowedOf(30),
      async peer() {
        const limiter = new RateLimiterMemory(TEN_A_MINUTE);
        await limiter.penalty(key, 7);
        return consumes(limiter);
      },
      port() {
        const limiter = new Limiter(examplePolicy(FLEXIBLE));
        limiter[FLEXIBLE.codeInRow("`penalty`")](key, 7);
        return () => limiter.allow(key);
      },
      both: 3,
    },
    {
      name: "a union with a block: a burst that exceeds only the short limit",
      calls: stepsDenied(allowedOf(6), SECOND_MS),
      peer: () => flexibleUnion(2 * 86_400),
      port: () => unionPort(2 * 86_400),
      both: 1,
    },
    {
      name: "a union with a block: calls that exceed the long limit",
      calls: stepsDenied(allowedOf(1001, SECOND_MS), HOUR_MS),
      peer: () => flexibleUnion(2 * 86_400),
      port: () => unionPort(2 * 86_400),
      both: 48,
    },
    {
      name: "execEvenly",
      calls: startedOf(30, [50, 500, 5000]),
      peer() {
        const limiter = new RateLimiterMemory({ points: 10, duration: 1, execEvenly: true });
        return (job) => limiter.consume(key).then(job);
      },
      async port() {
        const limiter = new Limiter(await oursIn(FLEXIBLE, "execEvenly"));
        return async (job) => (await oursIn(FLEXIBLE, "execEvenly", 1, { limiter, key })).allowed && job();
      },
      accepted: evenGaps([1, 10, 10], [1, 6, 11]),
    },
    {
      name: "a store failure",
      calls: allowedOf(30),
      peer: (context) => flexibleInOutage(context),
      port: (context) => portInOutage(context, "rate-limiter-flexible"),
      both: 0,
    },
    {
      name: "a store failure with an insuranceLimiter",
      calls: allowedOf(30),
      peer: (context) =>
        flexibleInOutage(context, { insuranceLimiter: new RateLimiterMemory({ points: 5, duration: 3600 }) }),
      port: (context) => portInOutage(context, "insuranceLimiter"),
      both: 5,
    },
  ],
  bottleneck: [
    {
      name: "a reservoir that is refreshed",
      calls: startedOf(250, [SECOND_MS, 59 * SECOND_MS, 61 * SECOND_MS]),
      peer() {
        const limiter = new Bottleneck(RESERVOIR);
        return (job) => limiter.schedule(job);
      },
      async port() {
        const limiter = new Limiter(await oursIn(BOTTLENECK, "`reservoir: 100`"));
        return (job) => limiter.consume("all", FOREVER).then(job);
      },
      both: [100, 100, 200],
    },
    {
      name: "a weight, with a reservoir and minTime",
      calls: startedOf(60, [900, 59 * SECOND_MS, 70 * SECOND_MS]),
      peer() {
        const limiter = new Bottleneck({ ...RESERVOIR, minTime: 200 });
        return (job) => limiter.schedule({ weight: 5 }, job);
      },
      async port() {
        const minTime = new Limiter(examplePolicy(BOTTLENECK));
        const reservoir = new Limiter(await oursIn(BOTTLENECK, "`reservoir: 100`"));
        const consumeAll = await oursIn(BOTTLENECK, "`weight`", 3);
        const parts = [
          [minTime, "all"],
          [reservoir, "all", 5],
        ];
        return (job) => consumeAll(parts, FOREVER).then(job);
      },
      both: [5, 20, 40],
    },
    {
      name: "highWater in a group, with 3 jobs for each of 20 keys",
      calls: startedOf(60, [500, 10 * SECOND_MS]),
      peer() {
        const group = new Bottleneck.Group({ minTime: 1000, highWater: 5 });
        return (job, index) => group.key(String(index % 20)).schedule(job);
      },
      async port() {
        const maxWaiters = await oursIn(BOTTLENECK, "`highWater`", 1, { highWater: 5, keys: 20 });
        const limiter = new Limiter("bucket 1 + 1/s", { maxWaiters });
        return (job, index) => limiter.consume(String(index % 20), FOREVER).then(job);
      },
      both: [20, 60],
    },
  ],
  "p-queue": [
    {
      name: "onIdle, with nested jobs of which some reject",
      calls: crawl,
      peer() {
        const queue = new PQueue({ concurrency: 5 });
        return { add: (job, onError) => queue.add(job).catch(onError), onIdle: () => queue.onIdle() };
      },
      async port() {
        const places = await evaluate(P_QUEUE.codeInRow("new PQueue"), { concurrency, places: undefined });
        const collect = P_QUEUE.inline("calls.push");
        const wait = P_QUEUE.inline("for (");
        const calls = [];
        return {
          add: (job, onError) => execute(collect, { calls, call: places.run("all", job, FOREVER), onError }),
          onIdle: () => execute(wait, { calls }),
        };
      },
      both: { pages: 40, errors: 9, unhandledRejections: 0 },
    },
  ],
  limiter: [
    {
      name: "fireImmediately",
      calls: startedOf(30, [0, HOUR_MS]),
      peer() {
        const limiter = new RateLimiter({ tokensPerInterval: 10, interval: "minute", fireImmediately: true });
        const [isDenied] = rowOf(LIMITER, "fireImmediately").theirs;
        return async (job) => (await evaluate(isDenied, { limiter })) || job();
      },
      port() {
        const limiter = new Limiter(examplePolicy(LIMITER));
        const [isDenied] = rowOf(LIMITER, "fireImmediately").ours;
        return async (job) => (await evaluate(isDenied, { limiter, key })) || job();
      },
      both: [10, 10],
    },
  ],
  "@upstash/ratelimit": [
    {
      name: "a bucket that takes several intervals to refill",
      calls: allowedOf(300, 200),
      peer: (context) => upstash(context, rowOf(UPSTASH, "tokenBucket(5,").theirs[0]),
      port: async () => allows(await oursIn(UPSTASH, "tokenBucket(5,")),
      accepted: smoothRefill(45, 49),
    },
    {
      name: "a bucket that one interval refills",
      calls: allowedOf(72, HOUR_MS),
      peer: (context) => upstash(context, rowOf(UPSTASH, "tokenBucket(40,").theirs[0]),
      port: async () => allows(await oursIn(UPSTASH, "tokenBucket(40,")),
      both: 30,
    },
  ],
  "hono-rate-limiter": [
    {
      name: "requests without a key",
      calls: allowedOf(30),
      peer: () =>
        honoWith(rateLimiter({ limit: 3, windowMs: MINUTE_MS, keyGenerator: (context) => context.get("user") })),
      port: () => honoWith(rateLimit({ limit: "sliding 3/minute", keyGenerator: (context) => context.get("user") })),
      both: 3,
    },
  ],
};
