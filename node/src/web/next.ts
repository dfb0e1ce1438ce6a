import type { NextRequest } from "next/server.js";
import type { Arguments } from "./attach.js";
import { type FetchOptions, limitHandlers, standard } from "./handlers.js";
import type { Platform } from "./platform.js";

export * from "./exports.js";

/** Next does not give the address of the connection. */
const next: Platform<NextRequest, unknown> = {
  ...standard,
  hasAddress: false,
  address: () => undefined,
  peer: () => undefined,
};

/** Limits a handler. A middleware of Next can return nothing. */
type Limited = <A extends readonly unknown[]>(
  handler?: (request: NextRequest, ...others: A) => Response | void | Promise<Response | void>,
) => (request: NextRequest, ...others: A) => Promise<Response>;

/** Lets Next continue with the page or the route. */
function goOn(): Response {
  return new Response(null, { headers: { "x-middleware-next": "1" } });
}

/**
 * Returns a function that limits a middleware or a route handler. Without either it makes a middleware that only
 * limits. `key` is needed, because Next does not give the client's address.
 *
 * ```js
 * const limited = rateLimit("100/minute", { key: byIp({ trustedProxies: 1 }) });
 * export const middleware = limited(); // In middleware.js, or `proxy` in proxy.js: for all requests.
 * export const GET = limited((request) => Response.json("hello")); // In route.js: for one route.
 * ```
 */
export function rateLimit<C = unknown>(...given: Arguments<NextRequest, C, FetchOptions<NextRequest, C>>) {
  return limitHandlers(next as Platform<NextRequest, C>, given, goOn) as Limited;
}
