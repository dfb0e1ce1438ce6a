/** The forms that an application of another library keeps or moves to. */
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import type { NextFunction, Request, Response } from "express";
import Fastify from "fastify";
import { type Context, Hono, type Next } from "hono";
import * as forExpress from "ratelimit-rs/express";
import { type PluginOptions, rateLimit } from "ratelimit-rs/fastify";
import * as forHono from "ratelimit-rs/hono";
import { SkipRateLimit } from "ratelimit-rs/nest";

// The forms of other libraries that the middleware accepts.
{
  assert.equal(typeof createRequire(import.meta.url)("ratelimit-rs/express")({ max: 5 }), "function");

  ({ timeWindow: 1000, global: false }) satisfies PluginOptions;
  const app = Fastify();
  await app.register(rateLimit, { max: 0, timeWindow: "1 day", keyGenerator: (request) => request.ip });
  app.get("/", async () => "hello");
  app.get("/own", { config: { rateLimit: { max: 1 } } }, async () => "hello");
  assert.equal((await app.inject("/")).statusCode, 429);
  assert.equal((await app.inject("/own")).statusCode, 200);

  [SkipRateLimit(false), SkipRateLimit({ default: false })] satisfies (ClassDecorator & MethodDecorator)[];
  [SkipRateLimit(true), SkipRateLimit({ default: true })] satisfies (ClassDecorator & MethodDecorator)[];
  ({ max: async (request) => request.url.length, global: true }) satisfies PluginOptions;
  ({ max: 5, rollBack: false }) satisfies PluginOptions;
  assert.equal(typeof createRequire(import.meta.url)("ratelimit-rs/express")({ max: 5, rollBack: false }), "function");
}

// The forms of Fastify's limits that an application of @fastify/rate-limit moves to.
{
  const app = Fastify();
  await app.register(rateLimit, { max: "sliding 100/minute" });
  await app.register(rateLimit, { limit: "sliding 1000/hour", global: true });
  app.get("/", { config: { rateLimit: { max: async () => "sliding 5/minute" } } }, async () => "hello");
  app.setNotFoundHandler({ config: { rateLimit: "sliding 3/minute" } }, (_, reply) => reply.code(404).send());
  await app.ready();
}

// A `handler` that is declared apart from its options.
{
  const handler = (_request: Request, response: Response, _next: NextFunction, used: forExpress.OptionsUsed) =>
    response.status(used.statusCode).json({ seconds: used.windowMs / 1000 });
  forExpress.rateLimit({ limit: "sliding 50/15m", handler });
  const inHono = (context: Context, _next: Next, used: forHono.OptionsUsed) => context.json({}, used.statusCode);
  forHono.rateLimit({ limit: "sliding 50/15m", handler: inHono });
}

// Hono's `Env` as a type argument.
{
  type AppEnv = { Variables: { user: string } };
  const app = new Hono<AppEnv>();
  app.use(forHono.rateLimit<AppEnv>({ limit: "sliding 50/15m", keyGenerator: (context) => context.get("user") }));
  app.use(forHono.rateLimit<AppEnv>((context) => (context.var.user ? null : "1/s"), { key: forHono.byIp() }));
  // @ts-expect-error the application has no such variable
  forHono.rateLimit<AppEnv>("1/s", { key: (context) => context.var.customer });

  // Without the argument, one annotated callback does not narrow the context of the others.
  const key = (context: Context<AppEnv>) => context.get("user");
  app.use(forHono.rateLimit("1/s", { key, skip: (context) => context.get("isAdmin") }));
  app.use(forHono.rateLimit({ limit: "1/s", key, cost: (context) => context.env.COST }));
  ["1/s", { key, skip: (context) => context.get("isAdmin") }] satisfies Parameters<typeof forHono.rateLimit>;
}
