// The client side of the Durable Objects store. The server side is `web/cloudflare.ts`.
import { type ClientStore, type RecordRequest, recordStore } from "./stores.js";

/**
 * A Durable Object namespace bound to the `RateLimitStore` class of `ratelimit-rs/cloudflare`, such as `env.LIMITS`.
 *
 * Each object's alarm sweeps its expired keys. With the sweeps included, a request reads under 10 rows on average.
 *
 * Cloudflare bills an expired key as stored data until it is swept, usually for up to one more window. If an object has
 * little traffic and some keys with long blocks, its expired keys can stay until the last block ends.
 */
export interface DurableNamespace {
  /**
   * Returns the ID of the Durable Object with a given name.
   *
   * @param name - The name of the object.
   */
  idFromName(name: string): unknown;
  /**
   * Returns a stub that sends requests to a Durable Object.
   *
   * @param id - An ID from `idFromName`.
   */
  get(id: unknown): {
    /**
     * Sends a request to the object.
     *
     * @param url - The request URL.
     * @param init - The request's method and body.
     */
    fetch(url: string, init: { method: string; body: string }): Promise<{ text(): Promise<string> }>;
  };
}

const stores = new WeakMap<DurableNamespace, ClientStore>();

export function isNamespace(store: unknown): store is DurableNamespace {
  return typeof (store as Partial<DurableNamespace> | undefined)?.idFromName === "function";
}

/** Returns the same store for the same namespace. */
export function storeOf(namespace: DurableNamespace): ClientStore {
  const store = stores.get(namespace) ?? recordStore("Durable Objects", (request) => send(namespace, request));
  stores.set(namespace, store);
  return store;
}

async function send(namespace: DurableNamespace, { limit, key, message, shard }: RecordRequest): Promise<string> {
  async function sendTo(index: number): Promise<string> {
    // The name locates stored counters, so it must never change. A stub is not reused: it belongs to one request, and
    // stays broken after an error.
    const stub = namespace.get(namespace.idFromName(`${index} ${limit}`));
    const response = await stub.fetch("http://ratelimit/", { method: "POST", body: JSON.stringify({ key, message }) });
    return response.text();
  }
  if (key !== undefined) return sendTo(shard);
  await Promise.all(Array.from({ length: shard }, (_, index) => sendTo(index)));
  return "";
}
