// A response of Node.js that other code starts before a limit, or while it waits for its store.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Controller, Get, Module, Res, UseGuards } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { FastifyAdapter } from "@nestjs/platform-fastify";
import express from "express";
import Fastify from "fastify";
import Koa from "koa";
import { Limiter } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit as onExpress } from "ratelimit-rs/express";
import { rateLimit as onFastify } from "ratelimit-rs/fastify";
import { rateLimit as onKoa } from "ratelimit-rs/koa";
import { rateLimit as onNest, RateLimitModule } from "ratelimit-rs/nest";
import { served } from "../../support/servers.mjs";

const nestOn = (adapter) => async (before, limits, handle) => {
  class Routes {
    index(response) {
      handle(response.raw ?? response);
    }
  }
  function canActivate(context) {
    const response = context.switchToHttp().getResponse();
    before(response.raw ?? response);
    return true;
  }
  const guards = UseGuards({ canActivate }, ...limits.map((limit) => onNest(limit)));
  Res()(Routes.prototype, "index", 0);
  Reflect.decorate([Get(), guards], Routes.prototype, "index", { value: Routes.prototype.index });
  Controller()(Routes);
  const metadata = { imports: [RateLimitModule.forRoot(() => null)], controllers: [Routes] };
  const app = await NestFactory.create(Reflect.decorate([Module(metadata)], class {}), ...adapter(), { logger: false });
  await app.init();
  await app.getHttpAdapter().getInstance().ready?.();
  return app.getHttpServer();
};

/** Each returns a server that calls `before`, the limits and `handle`. The functions get Node's response. */
const SERVERS = {
  Express(before, limits, handle) {
    const app = express().use((_, response, next) => {
      before(response);
      next();
    });
    return createServer(app.use(...limits.map((limit) => onExpress(limit)), (_, response) => handle(response)));
  },
  async Fastify(before, limits, handle) {
    const app = Fastify().addHook("onRequest", async (_, reply) => void before(reply.raw));
    for (const limit of limits) await app.register(onFastify, limit);
    await app.get("/", (_, reply) => void handle(reply.raw)).ready();
    return app.server;
  },
  Koa(before, limits, handle) {
    const app = new Koa().use((context, next) => {
      context.respond = false;
      before(context.res);
      return next();
    });
    for (const limit of limits) app.use(onKoa(limit));
    return createServer(app.use(({ res }) => handle(res)).callback());
  },
  "Nest on Express": nestOn(() => []),
  "Nest on Fastify": nestOn(() => [new FastifyAdapter()]),
};

const key = () => "ada";
const openStream = (response) => response.writeHead(200).write("open ");
const finish = (response) => response.end("handled");

for (const [name, serverOf] of Object.entries(SERVERS)) {
  test(`${name}: after early headers, an allowed request runs and a denied one ends`, async (context) => {
    const outer = new Limiter("sliding 9/day");
    const limits = [
      { limit: outer, key, name: "outer" },
      { limit: concurrency(1), name: "jobs" },
      { limit: "sliding 2/day" },
    ];
    const app = await served(context, await serverOf(openStream, limits, finish));
    for (const body of ["open handled", "open handled", "open "]) assert.equal((await app.ask("/")).body, body);
    assert.equal(outer.remaining("ada"), 7);
  });

  test(`${name}: a denied client does not wait for the length that early headers announced`, async (context) => {
    const announce = (response) => response.writeHead(200, { "content-length": 7 });
    const app = await served(context, await serverOf(announce, [{ limit: "0/day" }], finish));
    await assert.rejects(app.ask("/"), { code: "ECONNRESET" });
  });

  test(`${name}: a timeout during the check stops the handler, and keeps its response`, async (context) => {
    async function stream(response) {
      response.writeHead(503).write("too ");
      // The limit decides in this turn.
      await nextTurn();
      response.end("late");
    }
    const rows = [
      [() => {}, (response) => response.writeHead(503).end("too late"), "too late"],
      [() => {}, stream, "too late"],
      [openStream, (response) => response.end("too late"), "open too late"],
    ];
    let row;
    let current;
    let policy;
    function before(response) {
      current = response;
      row[0](response);
    }
    async function limit() {
      await nextTurn();
      row[1](current);
      return policy;
    }
    const handle = context.mock.fn();
    const app = await served(context, await serverOf(before, [{ limit }], handle));
    for (policy of ["9/day", "0/day"]) {
      for (row of rows) assert.equal((await app.ask("/")).body, row[2]);
    }
    assert.equal(handle.mock.callCount(), 0);
  });
}

for (const [title, options, body] of [
  ["onDenied can write to the stream", { onDenied: (_, response) => response.end("slow down") }, "open slow down"],
  ["a soft limit lets the request through", { handler: (_request, _response, next) => next() }, "open 200"],
  ["message is not sent", { message: "slow down" }, "open "],
  ["statusCode is not sent", { statusCode: 503 }, "open "],
]) {
  test(`Express: after early headers, ${title}`, async (context) => {
    const handle = (response) => response.end(String(response.statusCode));
    const app = await served(context, SERVERS.Express(openStream, [{ limit: "0/day", ...options }], handle));
    assert.equal((await app.ask("/")).body, body);
  });
}

test("Nest: after an early acknowledgement, only an allowed request runs", async (context) => {
  const acknowledge = (response) => response.writeHead(202).end();
  const handle = context.mock.fn();
  const app = await served(
    context,
    await SERVERS["Nest on Express"](acknowledge, [{ limit: "sliding 2/day" }], handle),
  );
  for (let sent = 0; sent < 3; sent++) assert.equal((await app.ask("/")).status, 202);
  assert.equal(handle.mock.callCount(), 2);
});

const endWith = (status) => (response) => response.writeHead(status).end();

for (const name of ["Express", "Koa", "Nest on Express", "Nest on Fastify"]) {
  test(`${name}: acknowledged work runs under a concurrency limit after its client has left`, async (context) => {
    const jobs = concurrency(1);
    let closed;
    function before(response) {
      closed = once(response.socket, "close");
      endWith(202)(response);
    }
    const handle = context.mock.fn();
    const limit = { limit: jobs, key: () => closed.then(key) };
    const app = await served(context, await SERVERS[name](before, [limit], handle));
    await app.ask("/", { headers: ["connection", "close"] });
    await closed;
    await nextTurn();
    assert.equal(handle.mock.callCount(), 1);
    assert.equal(await jobs.inFlight("ada"), 0);
  });
}

for (const name of ["Express", "Koa"]) {
  test(`${name}: after an early acknowledgement, only an allowed request runs`, async (context) => {
    for (const [status, options, runs] of [
      [202, {}, 2],
      [202, { key: async () => "ada" }, 2],
      [202, { enabled: false }, 3],
      [399, {}, 2],
      [400, {}, 0],
      [503, {}, 0],
    ]) {
      const handle = context.mock.fn();
      const limits = [
        { limit: "sliding 9/day", name: "outer" },
        { limit: "sliding 2/day", ...options },
      ];
      const app = await served(context, SERVERS[name](endWith(status), limits, handle));
      for (let sent = 0; sent < 3; sent++) assert.equal((await app.ask("/")).status, status);
      assert.equal(handle.mock.callCount(), runs, `${status} ${Object.keys(options)}`);
    }
  });

  test(`${name}: a success that ends during the check stops the handler`, async (context) => {
    let current;
    async function lateKey() {
      await nextTurn();
      endWith(202)(current);
      return "ada";
    }
    const handle = context.mock.fn();
    const before = (response) => (current = response);
    const app = await served(context, SERVERS[name](before, [{ limit: "9/day", key: lateKey }], handle));
    assert.equal((await app.ask("/")).status, 202);
    assert.equal(handle.mock.callCount(), 0);
  });
}

for (const [when, wait] of [
  ["at once", () => {}],
  ["after the response has closed", (response) => once(response, "close")],
]) {
  test(`Koa: acknowledged work that is checked ${when} holds its place until it ends`, async (context) => {
    const jobs = concurrency(1);
    let endWork;
    const work = new Promise((resolve) => (endWork = resolve));
    const handle = context.mock.fn(() => work);
    const app = new Koa().use(async (koa, next) => {
      koa.status = 202;
      koa.res.end();
      await wait(koa.res);
      await next();
    });
    const { ask } = await served(context, createServer(app.use(onKoa(jobs, { key })).use(handle).callback()));
    for (let sent = 0; sent < 3; sent++) assert.equal((await ask("/")).status, 202);
    assert.equal(handle.mock.callCount(), 1);
    assert.equal(await jobs.inFlight("ada"), 1);
    endWork();
    await nextTurn();
    await nextTurn();
    assert.equal(await jobs.inFlight("ada"), 0);
  });
}

test("Koa: an asynchronous check keeps the work if the response is ended before next", async (context) => {
  const app = new Koa().use((koa, next) => {
    koa.status = 202;
    koa.res.end();
    return next();
  });
  const handle = context.mock.fn();
  app.use(onKoa("9/day", { key: () => nextTurn().then(key) })).use(handle);
  const { ask } = await served(context, createServer(app.callback()));
  assert.equal((await ask("/")).status, 202);
  await nextTurn();
  assert.equal(handle.mock.callCount(), 1);
});

test("Koa: limits in memory do not stop work that outer middleware leaves running", async (context) => {
  const app = new Koa().use((koa, next) => {
    koa.status = 202;
    void next();
  });
  for (const name of ["a", "b", "c", "d"]) app.use(onKoa("9/day", { name, enabled: name === "a" }));
  const handle = context.mock.fn();
  const { ask } = await served(context, createServer(app.use(handle).callback()));
  assert.equal((await ask("/")).status, 202);
  assert.equal(handle.mock.callCount(), 1);
});

for (const name of ["Fastify", "Nest on Express", "Nest on Fastify"]) {
  test(`${name}: a heartbeat during the check does not stop the handler`, async (context) => {
    const responses = [];
    async function limit() {
      await nextTurn();
      openStream(responses.at(-1));
      return "sliding 1/day";
    }
    const app = await served(context, await SERVERS[name]((response) => responses.push(response), [{ limit }], finish));
    for (const body of ["open handled", "open "]) assert.equal((await app.ask("/")).body, body);
  });
}
