// Settling in Fastify and Nest, whose limits are declared in configuration, so that a handler has no object to call.
import { wrongType } from "../internal.js";
import { settleCharges } from "./settle.js";

/** A limit that a request has passed through. */
interface Passed {
  readonly options: { readonly name?: string | undefined };
  readonly source: { readonly name?: string } | Function;
}

const PASSED = Symbol.for("ratelimit-rs.passed");

type Carrier = { [PASSED]?: Passed[]; readonly raw?: Carrier };

/** Returns Node's request, which a handler in Fastify may pass in place of the one that wraps it. */
function carrierOf(request: object): Carrier {
  return (request as Carrier)?.raw ?? request;
}

/**
 * Records that a request passes through a limit. The charges would not do: a limit that is turned off leaves none, and
 * the handler's cost would then go to an outer limit.
 */
export function notePassed(request: object, limit: Passed): void {
  (carrierOf(request)[PASSED] ??= []).push(limit);
}

/** A shared limiter lends its name to a limit without one. */
function nameOf({ options, source }: Passed): string | undefined {
  return options.name ?? (typeof source === "function" ? undefined : source.name);
}

/**
 * Replaces the cost that a limit took for a request with the actual cost, charging or refunding the difference. Only
 * the first correction of a request counts, including one by `refundIf`. It does nothing if the limit took nothing, and
 * works after the response has started.
 *
 * ```js
 * await settle(request, completion.tokens);
 * ```
 *
 * @param request - The request that your handler received.
 * @param cost - The actual number of permits, from 0 to 2^32 - 1. It may exceed the limit.
 * @param name - The `name` of the limit. Defaults to the last limit that ran, usually the route's own.
 * @returns A promise that resolves once the store has replied or failed. It never rejects.
 * @throws If the cost is invalid, or the request has limits but none with this name.
 */
export function settle(request: object, cost: number, name?: string): Promise<void> {
  const passed = carrierOf(request)?.[PASSED] ?? [];
  const limit = passed.filter((limit) => name === undefined || nameOf(limit) === name).at(-1);
  if (limit === undefined && passed.length > 0) {
    const names = passed.flatMap((limit) => nameOf(limit) ?? []);
    wrongType("name", name, `the name of one of this request's limits: ${JSON.stringify(names)}`);
  }
  return settleCharges(limit, request, cost);
}

/**
 * Refunds the permits that a limit took for a request. Only the first correction of a request counts, including one by
 * `refundIf`. It does nothing if the limit took nothing, and works after the response has started.
 *
 * @param request - The request that your handler received.
 * @param name - The `name` of the limit. Defaults to the last limit that ran, usually the route's own.
 * @returns A promise that resolves once the store has replied or failed. It never rejects.
 * @throws If the request has limits but none with this name.
 */
export function refund(request: object, name?: string): Promise<void> {
  return settle(request, 0, name);
}
