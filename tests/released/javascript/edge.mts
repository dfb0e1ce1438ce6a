// Limits in Durable Objects, and of views and lockouts in middlewares.
import { Limiter, type RedisThroughOptions, redisThrough, shared } from "ratelimit-rs";
import { RateLimitStore } from "ratelimit-rs/cloudflare";
import { rateLimit } from "ratelimit-rs/fetch";

/** A binding, as Cloudflare declares it. */
interface Namespace {
  idFromName(name: string): { readonly name?: string };
  get(id: { readonly name?: string }): { fetch(input: RequestInfo | URL, init?: RequestInit): Promise<Response> };
}

export class Limits extends RateLimitStore {}
export const limiterIn = (store: Namespace) => shared("5/minute", { name: "api", store });
export const middlewareIn = (store: Namespace) => rateLimit("5/minute", { name: "api", store });

const api = new Limiter("5/minute");
const key = () => "ada";
rateLimit(api.withLimits("50/minute"), { key });
rateLimit(() => api.withLimits("50/minute"), { key });
rateLimit("5/minute", { key, lockoutMs: 900_000 });

Limits.prototype satisfies { fetch(request: Request): Promise<Response>; alarm(): Promise<void> };

/** Cloudflare's `DurableObjectNamespace` accepts only a class with its brand. */
type NamespaceOf<_Class extends { __DURABLE_OBJECT_BRAND: never }> = Namespace;
export const limiterInTyped = (store: NamespaceOf<RateLimitStore>) => shared("5/minute", { name: "api", store });

const forUpstash: RedisThroughOptions = { allowKeyLocking: true };
shared("5/minute", { name: "api", store: redisThrough(() => "", forUpstash) });
