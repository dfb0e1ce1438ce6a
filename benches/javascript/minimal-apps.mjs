// Applications with one route, behind a proxy. Each imports its framework and its limiter only when it is created.
import { createServer } from "node:http";

const DAY_MS = 86_400_000;
const BODY = { hello: "world" };
const DENIAL = "Too Many Requests";
// The same two headers as ours. express-rate-limit's "draft-8" would also hash each key.
const HEADERS = { standardHeaders: "draft-7", legacyHeaders: false };

export const PEERS = { Express: "express-rate-limit", Fastify: "@fastify/rate-limit", Hono: "hono-rate-limiter" };

const policyOf = (limit) => `fixed ${limit}/day`;

async function ourMiddleware(entryPoint, limit) {
  const { byIp, rateLimit } = await import(entryPoint);
  return rateLimit(policyOf(limit), { key: byIp({ trustedProxies: 1 }) });
}

/**
 * Each returns the server of an application. The side is "ours" or "peer", with a limit for each client and day, or a
 * baseline: "no limit" has no middleware, and "bare 429" has one that denies every request as cheaply as it can.
 */
export const frameworks = {
  async Express(side, limit) {
    const app = (await import("express")).default();
    if (side === "ours") {
      app.use(await ourMiddleware("ratelimit-rs/express", limit));
    } else if (side === "peer") {
      const { rateLimit } = await import("express-rate-limit");
      app.set("trust proxy", 1).use(rateLimit({ limit, windowMs: DAY_MS, ...HEADERS }));
    } else if (side === "bare 429") {
      app.use((_, response) => response.status(429).end(DENIAL));
    }
    return createServer(app.get("/", (_, response) => response.json(BODY)));
  },

  async Fastify(side, limit) {
    const app = (await import("fastify")).default(side === "peer" ? { trustProxy: "127.0.0.1" } : {});
    if (side === "ours") {
      const { byIp, rateLimit } = await import("ratelimit-rs/fastify");
      await app.register(rateLimit, { limit: policyOf(limit), key: byIp({ trustedProxies: 1 }) });
    } else if (side === "peer") {
      await app.register((await import("@fastify/rate-limit")).default, { max: limit, timeWindow: DAY_MS });
    } else if (side === "bare 429") {
      app.addHook("onRequest", (_, reply) => void reply.code(429).send(DENIAL));
    }
    await app.get("/", async () => BODY).ready();
    return app.server;
  },

  async Hono(side, limit) {
    const { Hono } = await import("hono");
    const { createAdaptorServer } = await import("@hono/node-server");
    const app = new Hono();
    if (side === "ours") {
      app.use(await ourMiddleware("ratelimit-rs/hono", limit));
    } else if (side === "peer") {
      const { rateLimiter } = await import("hono-rate-limiter");
      const keyGenerator = ({ req }) => req.header("x-forwarded-for").split(",").at(-1).trim();
      app.use(rateLimiter({ limit, windowMs: DAY_MS, keyGenerator, standardHeaders: HEADERS.standardHeaders }));
    } else if (side === "bare 429") {
      app.use((context) => context.text(DENIAL, 429));
    }
    return createAdaptorServer(app.get("/", (context) => context.json(BODY)));
  },
};
