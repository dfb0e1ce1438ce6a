// Settling from a handler, and the options of express-rate-limit and hono-rate-limiter, with their types.
import express from "express";
import Fastify from "fastify";
import { Hono } from "hono";
import Koa from "koa";
import assert from "node:assert/strict";
import { Limiter } from "ratelimit-rs";
import * as forExpress from "ratelimit-rs/express";
import * as forFastify from "ratelimit-rs/fastify";
import * as forFetch from "ratelimit-rs/fetch";
import * as forHono from "ratelimit-rs/hono";
import * as forKoa from "ratelimit-rs/koa";
import * as forNest from "ratelimit-rs/nest";
import * as forNext from "ratelimit-rs/next";

const limiter = new Limiter("sliding 100/day");
const key = () => "ada";

const onExpress = forExpress.rateLimit();
express().use(onExpress, (request) => onExpress.settle(request, 2), (request) => onExpress.refund(request));
forExpress.rateLimit({ windowMs: "60000", max: "100" });
forExpress.rateLimit({ limit: Infinity });

const onKoa = forKoa.rateLimit(limiter);
new Koa().use(onKoa).use((context) => onKoa.settle(context, 2)).use((context) => onKoa.refund(context));

const fastify = Fastify();
await fastify.register(forFastify.rateLimit, { limit: limiter, key, name: "tokens" });
fastify.get("/", async (request) => {
  await forFastify.settle(request, 10, "tokens");
  await forFastify.refund(request);
  return "hello";
});
await fastify.inject("/");

const onHono = forHono.rateLimit(limiter, { key, standardHeaders: "draft-7", requestPropertyName: "quota" });
await new Hono<{ Variables: { quota: forHono.RateLimitInfo } }>().get("/", onHono, async (context) => {
  await onHono.settle(context, 10);
  return context.json(context.get("quota").remaining);
}).request("/");
forHono.rateLimit({ keyGenerator: key, message: { error: "slow down" }, statusCode: 503 } satisfies forHono.Options);
forHono.rateLimit({ windowMs: 1000, limit: () => 5, handler: (context, _next, used) => context.text(used.message, used.statusCode) });

const onFetch = forFetch.rateLimit(limiter, { key });
await onFetch((request) => onFetch.settle(request, 10).then(() => new Response()))(new Request("http://localhost/"));
forNext.rateLimit(limiter, { key }) satisfies forNext.Settlement<Request>;

forNest.rateLimit(limiter) satisfies forNest.Settlement<express.Request>;
forNest.settle satisfies (request: express.Request, cost: number, name?: string) => Promise<void>;
forNest.refund satisfies (request: express.Request, name?: string) => Promise<void>;

({ policies: limiter.policies, check: limiter.check, refund: () => 0, settle: () => 0 }) satisfies forFetch.RequestLimiter;
assert.equal(limiter.remaining("ada"), 70);

const onPost = forFetch.rateLimit(limiter, { key, methods: ["POST"] });
await onPost((request) => onPost.reset(request).then(() => new Response()))(new Request("http://localhost/", { method: "POST" }));
assert.equal(limiter.remaining("ada"), 100);
forFastify.reset satisfies (request: object, name?: string) => Promise<void>;
forNest.reset satisfies (request: express.Request, name?: string) => Promise<void>;

const windowed = Fastify();
await windowed.register(forFastify.rateLimit, {});
windowed.get("/text", { config: { rateLimit: { max: 7, timeWindow: "1 minute" } } }, () => "hello");
windowed.get("/number", { config: { rateLimit: { max: async () => 7, timeWindow: 60_000 } } }, () => "hello");
for (const path of ["/text", "/number"]) assert.match(String((await windowed.inject(path)).headers["ratelimit-policy"]), /q=7;w=60/);
