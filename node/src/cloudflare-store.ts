// The worker's side of a limit in Durable Objects. `web/cloudflare.ts` is the other side.
import { type ClientStore, type RecordRequest, recordStore } from "./stores.js";

/** The binding of the class `RateLimitStore` of `ratelimit-rs/cloudflare`, such as `env.LIMITS`. */
export interface DurableNamespace {
  idFromName(name: string): unknown;
  get(id: unknown): { fetch(url: string, init: { method: string; body: string }): Promise<{ text(): Promise<string> }> };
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
  async function ask(index: number): Promise<string> {
    // The name says where stored counters are, so it cannot change.
    // A stub belongs to one request, and stays broken after an error.
    const stub = namespace.get(namespace.idFromName(`${index} ${limit}`));
    const response = await stub.fetch("http://ratelimit/", { method: "POST", body: JSON.stringify({ key, message }) });
    return response.text();
  }
  if (key !== undefined) return ask(shard);
  await Promise.all(Array.from({ length: shard }, (_, index) => ask(index)));
  return "";
}
