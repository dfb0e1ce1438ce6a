// Preflights with real CORS middleware inside and outside a limit. The table in tests/web covers the other rules.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import fastifyCors from "@fastify/cors";
import { getRequestListener } from "@hono/node-server";
import expressCors from "cors";
import express from "express";
import Fastify from "fastify";
import { Hono } from "hono";
import { cors as honoCors } from "hono/cors";
import Koa from "koa";
import { Limiter } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { byIp, rateLimit as onExpress } from "ratelimit-rs/express";
import { rateLimit as onFastify } from "ratelimit-rs/fastify";
import { rateLimit as onHono } from "ratelimit-rs/hono";
import { rateLimit as onKoa } from "ratelimit-rs/koa";
import { frameworks, served, start } from "../../support/servers.mjs";
import { deadlineMs } from "../../support/time.mjs";
import { expectWarnings } from "../../support/web-warnings.mjs";

const TWO = "sliding 2/day";
const key = byIp({ trustedProxies: 1 });
const from = (client) => ["origin", "http://shop.test", "x-forwarded-for", `203.0.113.${client}`];
const preflight = (client = 1) => ({
  method: "OPTIONS",
  headers: [...from(client), "access-control-request-method", "POST"],
});
const ordered = (isInside, limit, cors) => (isInside ? [limit, cors] : [cors, limit]);

/** Each returns a server whose only route is a login, with the status in its path. */
const SERVERS = {
  Express(isInside, ...given) {
    const app = express().use(ordered(isInside, onExpress(...given), expressCors()));
    return createServer(app.post("/:status", ({ params }, response) => response.status(Number(params.status)).end()));
  },
  async Fastify(isInside, limit, options) {
    const app = Fastify();
    for (const plugin of ordered(isInside, [onFastify, { limit, ...options }], [fastifyCors]))
      await app.register(...plugin);
    await app.post("/:status", ({ params }, reply) => reply.code(Number(params.status)).send()).ready();
    return app.server;
  },
  Hono(isInside, ...given) {
    const app = new Hono().use(...ordered(isInside, onHono(...given), honoCors()));
    app.post("/:status", (context) => context.text("", Number(context.req.param("status"))));
    return createServer(getRequestListener(app.fetch));
  },
};

/** Sends each request as a browser would, and returns the statuses. One whose preflight fails has "blocked". */
async function browse(app, requests) {
  const found = [];
  for (const [path, client] of requests) {
    const { status, headers } = await app.ask(path, preflight(client));
    const mayGoOn = status < 300 && "access-control-allow-methods" in headers;
    found.push(mayGoOn ? (await app.ask(path, { method: "POST", headers: from(client), json: {} })).status : "blocked");
  }
  return found;
}

for (const [name, serve] of Object.entries(SERVERS)) {
  for (const isInside of [true, false]) {
    test(`${name}: with CORS ${isInside ? "inside" : "outside"} the limit, preflights cost a browser nothing`, async (context) => {
      const login = { refundIf: (status) => status < 400, lockoutMs: 60_000 };
      for (const [limit, options, statuses, expected] of [
        [TWO, {}, [200, 200, 200, 200], [200, 200, 429, 429]],
        [TWO, login, [200, 200, 200, 401, 401, 200, 200], [200, 200, 200, 401, 401, 429, 429]],
        [concurrency(1), {}, [200, 200, 200], [200, 200, 200]],
      ]) {
        const app = await served(context, await serve(isInside, limit, { key, ...options }));
        assert.deepEqual(
          await browse(
            app,
            statuses.map((status) => [`/${status}`, 1]),
          ),
          expected,
        );
      }
      expectWarnings();
    });
  }

  test(`${name}: 10 of 10 browsers pass a cap of 10 with CORS inside the limit`, async (context) => {
    const stores = [undefined, "memory://"];
    if (process.platform === "linux") {
      const directory = mkdtempSync(join(tmpdir(), "cors-"));
      context.after(() => rmSync(directory, { recursive: true }));
      stores.push(`file://${directory}`);
    }
    for (const store of stores) {
      const app = await served(context, await serve(true, TWO, { key, maxIdentities: 10, name, store, deadlineMs }));
      const requests = Array.from({ length: 10 }, (_, client) => ["/200", client]);
      assert.deepEqual(await browse(app, requests), Array(10).fill(200), store);
    }
  });
}

for (const name of Object.keys(frameworks)) {
  test(`${name}: a real preflight erases no forged one, and one over the limit gets an empty 200`, async (context) => {
    const limiter = new Limiter(TWO);
    const answer = (url) => (url.endsWith("cors") ? { headers: { "Access-Control-Allow-Headers": "x-user" } } : {});
    const app = await start(context, name, () => [{ path: "/", limits: [[limiter, { key }]], answer }]);
    for (const path of ["/", "/?cors", "/"]) assert.equal((await app.ask(path, preflight())).body, "hello");
    const { status, headers, body } = await app.ask("/", preflight());
    assert.deepEqual([status, headers["cache-control"], body], [200, "no-store", ""]);
    assert.deepEqual([limiter.remaining(["preflight", "203.0.113.1"]), limiter.remaining("203.0.113.1")], [0, 2]);
  });
}

/** Each returns a server whose handler takes all methods, and whose outer code adds a CORS header afterwards. */
const WITH_LATE_CORS = {
  async Fastify(handler) {
    const app = await Fastify().register(onFastify, { limit: TWO, key });
    app.addHook("onSend", async (_request, reply) => void reply.header("access-control-allow-methods", "POST"));
    await app.all("/", handler).ready();
    return app.server;
  },
  Koa(handler) {
    const app = new Koa().use((context, next) =>
      next().then(() => context.set("access-control-allow-methods", "POST")),
    );
    app.use(onKoa(TWO, { key })).use((context) => (context.body = handler()));
    return createServer(app.callback());
  },
};

for (const [name, serve] of Object.entries(WITH_LATE_CORS)) {
  test(`${name}: a CORS header that outer code adds afterwards refunds no preflight`, async (context) => {
    const handler = context.mock.fn(() => "hello");
    const app = await served(context, await serve(handler));
    for (let sent = 0; sent < 4; sent++) {
      const { status, headers } = await app.ask("/", preflight());
      assert.deepEqual([status, headers["access-control-allow-methods"]], [200, "POST"]);
    }
    assert.equal(handler.mock.callCount(), 2);
  });
}

/** Each returns a server whose outer code sets the header `outer` before the limit, and whose handler sets `inner`. */
const IN_TWO_PLACES = {
  Express(outer, inner) {
    const app = express().use((_, response, next) => response.set(outer, "*") && next(), onExpress(TWO, { key }));
    return createServer(app.use((_, response) => response.set(inner, "*").send("hello")));
  },
  async Fastify(outer, inner) {
    const app = Fastify().addHook("onRequest", async (_, reply) => void reply.header(outer, "*"));
    await app.register(onFastify, { limit: TWO, key });
    await app.all("/", (_, reply) => reply.header(inner, "*").send("hello")).ready();
    return app.server;
  },
  Koa(outer, inner) {
    const app = new Koa().use((context, next) => context.set(outer, "*") ?? next()).use(onKoa(TWO, { key }));
    app.use((context) => {
      context.set(inner, "*");
      context.body = "hello";
    });
    return createServer(app.callback());
  },
  Hono(outer, inner) {
    const app = new Hono().use((context, next) => context.header(outer, "*") ?? next(), onHono(TWO, { key }));
    return createServer(getRequestListener(app.all((context) => context.text("hello", 200, { [inner]: "*" })).fetch));
  },
};

for (const [name, serve] of Object.entries(IN_TWO_PLACES)) {
  test(`${name}: a preflight is refunded for the CORS header that outer code has not set`, async (context) => {
    const [methods, headers] = ["access-control-allow-methods", "access-control-allow-headers"];
    for (const [outer, inner, third] of [
      [headers, methods, "hello"],
      [methods, headers, "hello"],
      [headers, headers, ""],
      [methods, "x-other", ""],
    ]) {
      const { ask } = await served(context, await serve(outer, inner));
      for (const body of ["hello", "hello", third]) assert.equal((await ask("/", preflight())).body, body, inner);
    }
  });
}

test("Fastify: a standard Response with CORS headers refunds a preflight", async (context) => {
  const app = await Fastify().register(onFastify, { limit: TWO, key });
  await app
    .options("/", async () => new Response("hello", { headers: { "access-control-allow-methods": "POST" } }))
    .ready();
  const { ask } = await served(context, app.server);
  for (let sent = 0; sent < 3; sent++) assert.equal((await ask("/", preflight())).body, "hello");
});

test("Koa: a CORS response that the handler leaves to a callback refunds a preflight", async (context) => {
  const app = new Koa().use(onKoa(TWO, { key })).use((koa) => {
    koa.respond = false;
    setImmediate(() => koa.res.writeHead(200, { "access-control-allow-methods": "POST" }).end("hello"));
  });
  const { ask } = await served(context, createServer(app.callback()));
  for (let sent = 0; sent < 3; sent++) assert.equal((await ask("/", preflight())).body, "hello");
});

test("Fastify: preflights without a key do not share the counter that max gives to such requests", async () => {
  const app = await Fastify().register(onFastify, { max: TWO, keyGenerator: ({ headers }) => headers["x-user"] });
  app.all("/", async () => "hello");
  const headers = { origin: "http://shop.test", "access-control-request-method": "POST" };
  for (let sent = 0; sent < 3; sent++)
    assert.equal((await app.inject({ method: "OPTIONS", url: "/", headers })).body, "hello");
  for (const status of [200, 200, 429]) assert.equal((await app.inject("/")).statusCode, status);
});
