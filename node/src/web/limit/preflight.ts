// Counts CORS preflights under a key of their own, so that forged ones are limited and real ones cost a client nothing.
import type { Decision } from "../../engine/decision.js";
import type { Key } from "../../engine/key.js";
import { maxHoldMs } from "../../internal.js";
import { isComplete } from "../base/any-limiter.js";
import type { RequestLimiter } from "../base/limiter.js";
import type { MaybePromise } from "../base/promise.js";
import type { Options } from "../options/types.js";
import type { Denial, FixedLimit } from "./fixed.js";

/** Checks a preflight. Over the limit, it gets an empty 200 in place of the handler's response. */
export async function checkPreflight<R, C, O extends Options<R, C>>(
  limit: FixedLimit<R, C, O>,
  request: R,
  context: C,
): Promise<Denial<O> | null> {
  // Other limiters may be unable to refund.
  const isCounted = !limit.isDryRun && (limit.gate !== undefined || isComplete(limit.limiter));
  const key = isCounted ? await limit.keyOf(request, context) : null;
  if (key === null) return limit.pass(request);
  const block = await blockOf(limit, key);
  const denial = await (block ? limit.apply(request, context, key, block) : count(limit, request, context, key));
  return denial && stopPreflight(limit, request);
}

/** Returns the response to a preflight that is over the limit. */
export function stopPreflight<R, C, O extends Options<R, C>>(limit: FixedLimit<R, C, O>, request: R): Denial<O> {
  limit.chargesOf(request).rollBack();
  // After a 429 the browser would not send its request. Outer CORS middleware can complete this response.
  const refusal = { status: 200, contentType: "text/plain", body: "" };
  return { refusal, decision: null, onDenied: undefined };
}

/** A ban stops preflights too, but a client that is locked out must still be able to read its 429. */
async function blockOf<R, C, O extends Options<R, C>>(
  { limiter }: FixedLimit<R, C, O>,
  key: Key,
): Promise<Decision | undefined> {
  if (!isComplete(limiter) || maxHoldMs(limiter) > 0) return undefined;
  const decision = await limiter.peek(key);
  return decision.blocked ? decision : undefined;
}

async function count<R, C, O extends Options<R, C>>(
  limit: FixedLimit<R, C, O>,
  request: R,
  context: C,
  ofRequest: Key,
): Promise<Denial<O> | null> {
  const key = ["preflight", ...(Array.isArray(ofRequest) ? ofRequest : [ofRequest])];
  const cost = (await limit.costOf(request, context)) ?? 1;
  if (cost === 0) return limit.evaluateFree(request, context, key);
  const charges = limit.chargesOf(request);
  const decision = await (limit.gate?.enter(key, charges) ?? checkWithoutLockout(limit.limiter, key, cost));
  // The request that follows may have a row already, or a user with a larger plan.
  const isPlan = limit.owners.length > 1;
  if (decision.kind === "saturated" || (isPlan && decision.kind === "exceeds_limit")) return limit.pass(request);
  const denial = limit.apply(request, context, key, decision, true);
  // A concurrency limit frees its place by itself.
  if (denial === null && limit.gate === undefined) charges.preflight = charges.all.at(-1);
  return denial;
}

/** A lockout would let one burst stop a browser for long. `consume` with a timeout of 0 starts none. */
export function checkWithoutLockout(limiter: RequestLimiter, key: Key, cost: number): MaybePromise<Decision> {
  if (!isComplete(limiter) || maxHoldMs(limiter) === 0) return limiter.check(key, cost);
  return limiter.consume(key, { cost, timeoutMs: 0 });
}
