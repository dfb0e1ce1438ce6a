// Calls that only this package's limiters have, and their equivalents for a user's own.
import type { Decision } from "../../engine/decision.js";
import type { Key } from "../../engine/key.js";
import { capsKeys, countsOnly, isOwn } from "../../internal.js";
import type { SharedLimiter } from "../../stores/shared.js";
import type { RequestLimiter } from "./limiter.js";
import { andThen, type MaybePromise } from "./promise.js";

/** Returns whether the limiter has every method. A user's own limiter and an increment function do not. */
export function isComplete(limiter: RequestLimiter): limiter is SharedLimiter {
  return isOwn(limiter) && !countsOnly(limiter);
}

/** Returns the decision that a check would give. Only an increment function keeps the permits. */
export async function peek(limiter: RequestLimiter, key: Key, cost = 1): Promise<Decision> {
  if (isComplete(limiter)) return limiter.peek(key, cost);
  const decision = await limiter.check(key, cost);
  if (decision.allowed && !countsOnly(limiter)) await limiter.refund(key, decision);
  return decision;
}

/** Takes permits for work that has run. A user's own limiter can settle only an allowed decision. */
export function chargeKey(limiter: RequestLimiter, key: Key, cost: number): MaybePromise<unknown> {
  if (isComplete(limiter)) return limiter.charge(key, cost);
  return andThen(limiter.check(key, 1), (decision) => decision.allowed && limiter.settle?.(key, decision, cost));
}

/** Removes a key that has nothing used and no block, if it would hold a place under a cap until the next sweep. */
export function freeIfIdle(limiter: RequestLimiter, key: Key): MaybePromise<unknown> {
  if (!isComplete(limiter) || !capsKeys(limiter)) return undefined;
  return andThen(
    limiter.usage(key),
    (all) => all.every(({ used, blocked }) => used === 0 && !blocked) && limiter.reset(key),
  );
}
