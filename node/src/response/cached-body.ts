import { runtime } from "./runtime.js";
import type { Body } from "./with-body.js";

type WithCache = Record<symbol, [status: number, body: Body] | undefined>;

/** The key of the cache that was found last. Each installed copy of the server has its own. */
let knownKey: symbol | undefined;

/**
 * Returns the body as it was given to the `Response` of @hono/node-server. That server can send a constant response many
 * times, but only until `body` is read, and has no public way to copy one. For any other response, or if that package
 * changes its layout, this returns `undefined`, and the caller has to use `body`.
 */
export function cachedBodyOf(response: Response): Body {
  if (runtime === "workerd") return undefined;
  const key = cacheKeyOf(response);
  const cache = key && (response as unknown as WithCache)[key];
  return cache !== undefined && cache[0] === response.status ? cache[1] : undefined;
}

/** Avoids listing an object's symbols, which is slow for something that each request does. */
function cacheKeyOf(response: Response): symbol | undefined {
  if (knownKey !== undefined && knownKey in response) return knownKey;
  // The server's class extends the native one.
  const isOfBaseClass = Object.getPrototypeOf(Object.getPrototypeOf(response)) === Object.prototype;
  if (isOfBaseClass) return undefined;
  const key = Object.getOwnPropertySymbols(response).find(({ description }) => description === "cache");
  knownKey = key ?? knownKey;
  return key;
}
