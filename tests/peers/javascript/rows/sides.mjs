// Builds the sides of table.mjs that take more than a line, in the forms that calls.mjs expects.
import { Ratelimit } from "@upstash/ratelimit";
import { Hono } from "hono";
import { RateLimiterMemory, RateLimiterRedis, RateLimiterUnion } from "rate-limiter-flexible";
import { Limiter, redisThrough, shared } from "ratelimit-rs";
import { evaluate, FLEXIBLE, oursIn, rowOf, STORE_FAILURES } from "./page.mjs";
import { failedRedis, upstashRedis } from "./redis.mjs";

export const key = "ada";

export function allows(policy, options) {
  const limiter = new Limiter(policy, options);
  return () => limiter.allow(key);
}

/** Treats every rejection as a denial, as before.md's example of rate-limiter-flexible does. */
export const consumes = (limiter) => () =>
  limiter.consume(key).then(
    () => true,
    () => false,
  );

/** Resolves to the options that replace a `blockDuration`. */
export function lockoutFor(blockDuration) {
  return evaluate(`{ ${FLEXIBLE.codeInRow("`blockDuration`")} }`, { blockDuration });
}

export function flexibleUnion(blockDuration) {
  const short = new RateLimiterMemory({ points: 5, duration: 1 });
  const long = new RateLimiterMemory({ points: 1000, duration: 86_400, blockDuration });
  return consumes(new RateLimiterUnion(short, long));
}

export async function unionPort(blockDuration) {
  const [short, long] = (await oursIn(FLEXIBLE, "RateLimiterUnion")).split(";");
  const checkAll = await oursIn(FLEXIBLE, "RateLimiterUnion", 2);
  const parts = [
    [new Limiter(short), key],
    [new Limiter(long, await lockoutFor(blockDuration)), key],
  ];
  return async () => (await checkAll(parts)).allowed;
}

/** Calls `block` on either library's limiter, as that side of the page's row does. */
export function blocks(limiter, side, seconds) {
  const call = rowOf(FLEXIBLE, "`block(")[side][1];
  const isAllowed = side === "ours" ? () => limiter.allow(key) : consumes(limiter);
  return { isAllowed, punish: () => evaluate(`limiter.${call}`, { limiter, key, seconds }) };
}

export async function flexibleInOutage(context, options) {
  const storeClient = await failedRedis(context);
  return consumes(new RateLimiterRedis({ storeClient, points: 5, duration: 3600, ...options }));
}

/** Takes `onStoreError` from the row with `marker`. */
export async function portInOutage(context, marker) {
  const client = await failedRedis(context);
  const limiter = shared("sliding 5/hour", {
    name: marker.toLowerCase(),
    store: redisThrough((args) => client.call(...args)),
    onStoreError: await oursIn(STORE_FAILURES, marker),
  });
  context.after(() => limiter.close());
  return async () => (await limiter.check(key)).allowed;
}

/** Takes an algorithm as the page writes it, such as `Ratelimit.fixedWindow(10, "10 s")`. */
export async function upstash(context, algorithm) {
  const limiter = await evaluate(algorithm, { Ratelimit });
  const ratelimit = new Ratelimit({ redis: await upstashRedis(context), limiter });
  return async () => (await ratelimit.limit(key)).success;
}

export function honoWith(middleware) {
  const app = new Hono().use(middleware).get("/", (context) => context.text("hello"));
  return async () => (await app.request("/")).ok;
}
