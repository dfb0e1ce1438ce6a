// Lets a handler correct what a limit took for its request.
import { Limiter, countsOnly, misuse, wrongType } from "../internal.js";
import { chargesIn } from "./charges.js";
import { ignored } from "./warnings.js";

/**
 * The methods with which a handler corrects what a limit took for its request. Only the first correction of a request
 * counts, including one by `refundIf`. They do nothing if the limit took nothing, and work after the response has
 * started. The headers show the decision before the correction.
 *
 * @typeParam R - The framework's request, or its context in Koa and Hono.
 */
export interface Settlement<R> {
  /**
   * Replaces the cost that this limit took for a request with the actual cost, charging or refunding the difference.
   *
   * @param request - The framework's request, or its context in Koa and Hono.
   * @param cost - The actual number of permits, from 0 to 2^32 - 1. It may exceed the limit.
   * @returns A promise that resolves once the store has replied or failed. It never rejects.
   * @throws If the cost is invalid.
   */
  settle(request: R, cost: number): Promise<void>;
  /**
   * Refunds the permits that this limit took for a request.
   *
   * @param request - The framework's request, or its context in Koa and Hono.
   * @returns A promise that resolves once the store has replied or failed. It never rejects.
   */
  refund(request: R): Promise<void>;
}

/** Settles the open charges of a request that belong to `owner`. */
export function settleCharges(owner: object | undefined, request: unknown, cost: number): Promise<void> {
  if (typeof request !== "object" || request === null) wrongType("request", request, "what the handler received");
  if (!(Number.isInteger(cost) && cost >= 0 && cost < 2 ** 32)) {
    const limiter = new Limiter("1/second");
    limiter.settle("key", limiter.check("key"), cost); // Throws the error that every limiter has for this cost.
  }
  const charges = chargesIn(request);
  const calls = charges?.all.map(({ limit, taken }) => {
    if (!taken?.isOpen || !limit.owners.includes(owner as object)) return undefined;
    const [{ limiter, warn }, { key, decision }] = [limit, taken];
    if (countsOnly(limiter)) {
      const why = 'a function as store only counts requests. Write store: "redis://…"';
      return ignored(warn, cost === 0 ? "refund" : "settle", why);
    }
    if (cost === 0) return charges.close(limit, taken, () => limiter.refund(key, decision));
    if (limiter.settle === undefined) misuse("limit", "the limiter has no method settle. Add settle(key, decision, cost) to it");
    return charges.close(limit, taken, () => limiter.settle?.(key, decision, cost));
  });
  return Promise.all(calls ?? []).then(() => {});
}
