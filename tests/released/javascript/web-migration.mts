/** The forms of other libraries that the middleware accepts. Released lines stay as they are. */
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import Fastify from "fastify";
import { type PluginOptions, rateLimit } from "ratelimit-rs/fastify";
import { SkipRateLimit } from "ratelimit-rs/nest";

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
