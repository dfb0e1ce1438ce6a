/** The types that every middleware exports, and the options that they share. */
import { RateLimitStore } from "ratelimit-rs/cloudflare";
import * as forExpress from "ratelimit-rs/express";
import * as forFastify from "ratelimit-rs/fastify";
import * as forFetch from "ratelimit-rs/fetch";
import * as forHono from "ratelimit-rs/hono";
import * as forKoa from "ratelimit-rs/koa";
import * as forNest from "ratelimit-rs/nest";
import * as forNext from "ratelimit-rs/next";

type Exported = [
  [forExpress.Decision, forExpress.ClientOptions, forExpress.Key, forExpress.FromRequest, forExpress.RequestLimiter,
    forExpress.RefundIf, forExpress.Settlement<1>, forExpress.KeySource<1, 2>, forExpress.Limit<1, 2>,
    forExpress.LimitOptions<1, 2>, forExpress.Plan<1, 2>],
  [forFastify.Decision, forFastify.ClientOptions, forFastify.Key, forFastify.FromRequest, forFastify.RequestLimiter,
    forFastify.RefundIf, forFastify.Settlement<1>, forFastify.KeySource<1, 2>, forFastify.Limit<1, 2>,
    forFastify.LimitOptions<1, 2>, forFastify.Plan<1, 2>],
  [forFetch.Decision, forFetch.ClientOptions, forFetch.Key, forFetch.FromRequest, forFetch.RequestLimiter,
    forFetch.RefundIf, forFetch.Settlement<1>, forFetch.KeySource<1, 2>, forFetch.Limit<1, 2>,
    forFetch.LimitOptions<1, 2>, forFetch.Plan<1, 2>],
  [forHono.Decision, forHono.ClientOptions, forHono.Key, forHono.FromRequest, forHono.RequestLimiter,
    forHono.RefundIf, forHono.Settlement<1>, forHono.KeySource<1, 2>, forHono.Limit<1, 2>,
    forHono.LimitOptions<1, 2>, forHono.Plan<1, 2>],
  [forKoa.Decision, forKoa.ClientOptions, forKoa.Key, forKoa.FromRequest, forKoa.RequestLimiter,
    forKoa.RefundIf, forKoa.Settlement<1>, forKoa.KeySource<1, 2>, forKoa.Limit<1, 2>,
    forKoa.LimitOptions<1, 2>, forKoa.Plan<1, 2>],
  [forNest.Decision, forNest.ClientOptions, forNest.Key, forNest.FromRequest, forNest.RequestLimiter,
    forNest.RefundIf, forNest.Settlement<1>, forNest.KeySource<1, 2>, forNest.Limit<1, 2>,
    forNest.LimitOptions<1, 2>, forNest.Plan<1, 2>],
  [forNext.Decision, forNext.ClientOptions, forNext.Key, forNext.FromRequest, forNext.RequestLimiter,
    forNext.RefundIf, forNext.Settlement<1>, forNext.KeySource<1, 2>, forNext.Limit<1, 2>,
    forNext.LimitOptions<1, 2>, forNext.Plan<1, 2>],
];
(types: Exported): Exported[0][] => types;

const limit = "5/minute";
forKoa.rateLimit({ windowMs: 1000, limit: 5, standardHeaders: "draft-8", legacyHeaders: false });
forFetch.rateLimit({ windowMs: 1000, limit: async () => 5, key: () => "ada", standardHeaders: false });
forKoa.rateLimit({ limit, cost: 2 });
forKoa.rateLimit({ limit, name: "clocks", store: "memory://", clock: () => 5 });
({ limit, perRoute: true, onDenied: () => undefined }) satisfies forKoa.Plan<unknown, unknown>;

/** The storage of a Durable Object, as far as the class may use it. */
interface Storage {
  sql: { exec(query: string, ...values: unknown[]): Iterable<Record<string, unknown>> };
  getAlarm(): Promise<number | null>;
  setAlarm(atMs: number): Promise<void>;
  deleteAll(): Promise<void>;
}
(storage: Storage, env: object) => new RateLimitStore({ storage }, env);
