/** The forms that an application of another library keeps or moves to. */
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import Fastify from "fastify";
import { type PluginOptions, rateLimit } from "ratelimit-rs/fastify";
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
