// When a client that has disconnected gets its place in a concurrency limit back, if its response is never ended.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, get } from "node:http";
import { PassThrough } from "node:stream";
import { pipeline } from "node:stream/promises";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Controller, Get, Module, Res } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { FastifyAdapter } from "@nestjs/platform-fastify";
import Express from "express";
import Fastify from "fastify";
import Koa from "koa";
import { concurrency } from "ratelimit-rs/concurrency";
import * as express from "ratelimit-rs/express";
import * as fastify from "ratelimit-rs/fastify";
import { rateLimit } from "ratelimit-rs/fetch";
import * as koa from "ratelimit-rs/koa";
import * as nest from "ratelimit-rs/nest";
import { served } from "../../support/servers.mjs";

const key = () => "a";

async function onFastify(jobs, handler) {
  const app = await Fastify().register(fastify.rateLimit, { limit: jobs, key });
  await app.get("/", handler).ready();
  return app.server;
}

async function onNest(jobs, handle, ...adapter) {
  class Routes {
    chat(response) {
      handle(response.raw ?? response);
    }
  }
  Controller()(Routes);
  Get()(Routes.prototype, "chat", Object.getOwnPropertyDescriptor(Routes.prototype, "chat"));
  Res()(Routes.prototype, "chat", 0);
  class App {}
  Module({ controllers: [Routes], imports: [nest.RateLimitModule.forRoot(jobs, { key })] })(App);
  const app = await (await NestFactory.create(App, ...adapter, { logger: false })).init();
  await app.getHttpAdapter().getInstance().ready?.();
  return app.getHttpServer();
}

/** Servers whose handlers pass Node's response to `handle`. */
const servers = {
  "node:http"(jobs, handle) {
    const limit = express.rateLimit(jobs, { key });
    return createServer((request, response) => limit(request, response, () => handle(response)));
  },
  Express: (jobs, handle) =>
    createServer(Express().use(express.rateLimit(jobs, { key }), (_, response) => handle(response))),
  "Fastify with a callback": (jobs, handle) => onFastify(jobs, (_, reply) => void handle(reply.raw)),
  "Fastify with hijack": (jobs, handle) => onFastify(jobs, async (_, reply) => handle(reply.hijack().raw)),
  Koa(jobs, handle) {
    const app = new Koa().use(koa.rateLimit(jobs, { key })).use((context) => {
      context.respond = false;
      return handle(context.res);
    });
    return createServer(app.callback());
  },
  "Nest on Express": onNest,
  "Nest on Fastify": (jobs, handle) => onNest(jobs, handle, new FastifyAdapter()),
};

/** Sends a request, and disconnects once `handle` has been called. From then on, timers are mocked. */
async function disconnect(context, name, handle) {
  const jobs = concurrency(1);
  const server = await servers[name](jobs, (response) => {
    server.emit("handling", response);
    return handle(response);
  });
  const { port } = await served(context, server);
  const client = get({ host: "127.0.0.1", port, agent: false }).on("error", () => {});
  const [response] = await once(server, "handling");
  await nextTurn();
  context.mock.timers.enable({ apis: ["setTimeout"] });
  client.destroy();
  await once(response, "close");

  /** Lets time pass until the place is free, but at most `maxMs`. Returns the time that has passed. */
  async function heldMs(maxMs = 400_000) {
    await nextTurn();
    let elapsedMs = 0;
    for (; elapsedMs < maxMs && (await jobs.inFlight("a")) === 1; elapsedMs += 100) context.mock.timers.tick(100);
    return elapsedMs;
  }
  return { response, heldMs };
}

const startStream = (response) => void response.writeHead(200).flushHeaders();

for (const name of Object.keys(servers)) {
  test(`in ${name}, a stream keeps its place until 2 seconds after its last write`, async (context) => {
    const { response, heldMs } = await disconnect(context, name, startStream);
    for (let count = 0; count < 3; count++) {
      assert.equal(await heldMs(1900), 1900);
      response.write("token");
    }
    assert.equal(await heldMs(), 2100);
  });
}

test("a stream that stops at the disconnect keeps its place for 2 seconds", async (context) => {
  const { heldMs } = await disconnect(context, "Express", startStream);
  assert.equal(await heldMs(), 2100);
});

for (const name of ["Fastify with hijack", "Koa"]) {
  test(`in ${name}, a running handler keeps its place without writing`, async (context) => {
    let finish;
    const { heldMs } = await disconnect(context, name, (response) => {
      startStream(response);
      return new Promise((resolve) => {
        finish = resolve;
      });
    });
    assert.equal(await heldMs(10_000), 10_000);
    finish();
    await nextTurn();
    assert.equal(await heldMs(), 2100);
  });
}

test("a handler that throws in the middle of its response frees its place at once", async (context) => {
  const jobs = concurrency(1);
  // Express logs the error.
  context.mock.method(console, "error", () => {});
  const server = servers.Express(jobs, (response) => {
    startStream(response);
    response.once("close", () => server.emit("closed"));
    throw new Error("expected");
  });
  const { port } = await served(context, server);
  get({ host: "127.0.0.1", port, agent: false }).on("error", () => {});
  await once(server, "closed");
  await nextTurn();
  assert.equal(await jobs.inFlight("a"), 0);
});

test("a write to a piped stream counts as a write to the response", async (context) => {
  const source = new PassThrough({ highWaterMark: 1 });
  const { heldMs } = await disconnect(context, "Express", (response) => void source.pipe(response));
  for (let count = 0; count < 3; count++) {
    source.write("token");
    assert.equal(await heldMs(1900), 1900);
  }
  assert.equal(await heldMs(), 300);
});

test("a pipeline that fails before its first chunk frees its place at once", async (context) => {
  const upstream = new AbortController();
  async function* tokens() {
    yield await once(new EventTarget(), "token", { signal: upstream.signal });
  }
  const { heldMs } = await disconnect(context, "Express", (response) => pipeline(tokens, response).catch(() => {}));
  assert.equal(await heldMs(10_000), 10_000);
  upstream.abort();
  assert.equal(await heldMs(), 100);
});

test("a handler that has sent nothing keeps its place for 5 minutes", async (context) => {
  const { heldMs } = await disconnect(context, "node:http", () => {});
  assert.equal(await heldMs(), 300_000);
});

test("a heartbeat that is never stopped keeps its place for 5 minutes", async (context) => {
  const { response, heldMs } = await disconnect(context, "node:http", startStream);
  for (let seconds = 0; seconds < 300; seconds++) {
    response.write(":\n");
    assert.equal(await heldMs(1000), 1000);
  }
  assert.equal(await heldMs(), 0);
});

test("a response that starts after the disconnect keeps its place for 2 more seconds", async (context) => {
  const { response, heldMs } = await disconnect(context, "Express", () => {});
  assert.equal(await heldMs(10_000), 10_000);
  response.write("token");
  assert.equal(await heldMs(), 2100);
});

test("a Fetch body frees its place even if its source never completes the cancellation", async (context) => {
  const jobs = concurrency(1);
  const handler = () => new Response(new ReadableStream({ cancel: () => new Promise(() => {}) }));
  const response = await rateLimit(jobs, { key })(handler)(new Request("http://localhost/"));
  // The limit's timer does not keep the process alive.
  const timer = setInterval(() => {}, 1000);
  context.after(() => clearInterval(timer));
  await response.body.cancel();
  assert.equal(await jobs.inFlight("a"), 0);
});
