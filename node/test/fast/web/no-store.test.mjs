// A custom denial has `Cache-Control: no-store`, unless the application's function sets that header itself.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";
import { Controller, Get, HttpException, Module, UseGuards } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { FastifyAdapter } from "@nestjs/platform-fastify";
import express from "express";
import Fastify from "fastify";
import { Hono } from "hono";
import { HTTPException } from "hono/http-exception";
import Koa from "koa";
import { rateLimit as onExpress } from "ratelimit-rs/express";
import { rateLimit as onFastify } from "ratelimit-rs/fastify";
import { rateLimit as onFetch } from "ratelimit-rs/fetch";
import { rateLimit as onHono } from "ratelimit-rs/hono";
import { rateLimit as onKoa } from "ratelimit-rs/koa";
import { rateLimit as onNest } from "ratelimit-rs/nest";
import { rateLimit as onNext } from "ratelimit-rs/next";
import { served } from "../../support/servers.mjs";

const [NAME, EARLIER, OWN, NO_STORE] = ["cache-control", "public, max-age=600", "private, max-age=5", "no-store"];
const CLOSED = { limit: "0/day", key: () => "ada" };
const OUTER = { ...CLOSED, limit: "9/day", name: "outer" };
const WITH_OWN = { status: 429, headers: { [NAME]: OWN } };
const tooMany = (more) => Object.assign(new Error("later"), { status: 429, statusCode: 429, expose: true }, more);
const raise = (error) => () => Promise.reject(error);

async function askServer(context, server) {
  const { status, headers } = await (await served(context, server)).ask("/");
  return [status, headers[NAME]];
}

const resultOf = ({ status, headers }) => [status, headers.get(NAME) ?? undefined];

/** Returns a function that calls each of these with its arguments, and returns the last result. */
function inTurn(...steps) {
  return (...given) => steps.map((step) => step(...given)).at(-1);
}

// Each returns the status and the header of a response. Middleware before the limit sets the header to `earlier`.

function inExpress(context, options, earlier) {
  const app = express().set("env", "test");
  app.use((_, response, next) => {
    if (earlier) response.set(NAME, earlier);
    next();
  });
  return askServer(context, createServer(app.use(onExpress({ ...CLOSED, ...options }), (_, sent) => sent.end())));
}

async function inFastify(context, options, earlier) {
  const app = Fastify().addHook("onRequest", async (_, reply) => void (earlier && reply.header(NAME, earlier)));
  await app.register(onFastify, { ...CLOSED, ...options });
  await app.get("/", assert.fail).ready();
  return askServer(context, app.server);
}

function inKoa(context, options, earlier) {
  const app = new Koa().use((koa, next) => {
    if (earlier) koa.set(NAME, earlier);
    return next();
  });
  return askServer(
    context,
    createServer(
      app
        .use(onKoa(OUTER))
        .use(onKoa({ ...CLOSED, ...options }))
        .callback(),
    ),
  );
}

function inHono(setHeader) {
  return async (_, options, earlier) => {
    const app = new Hono().use((hono, next) => {
      if (earlier) setHeader(hono, earlier);
      return next();
    });
    app.get("/", onHono(OUTER), onHono({ ...CLOSED, ...options }), (hono) => hono.text("hello"));
    return resultOf(await app.request("/"));
  };
}

function inNest(...adapter) {
  return async (context, options, earlier) => {
    function canActivate(nest) {
      if (earlier) nest.switchToHttp().getResponse().header(NAME, earlier);
      return true;
    }
    class Shop {
      list() {}
    }
    const decorators = [Get(), UseGuards({ canActivate }, onNest({ ...CLOSED, ...options }))];
    Reflect.decorate(decorators, Shop.prototype, "list", Object.getOwnPropertyDescriptor(Shop.prototype, "list"));
    const module = Reflect.decorate([Module({ controllers: [Reflect.decorate([Controller()], Shop)] })], class {});
    const app = await (await NestFactory.create(module, ...adapter.map((Own) => new Own()), { logger: false })).init();
    await app.getHttpAdapter().getInstance().ready?.();
    return askServer(context, app.getHttpServer());
  };
}

function inWrapper(rateLimit) {
  return async (_, options) =>
    resultOf(await rateLimit({ ...CLOSED, ...options })(assert.fail)(new Request("http://a")));
}

// A row has the options, the header, and the status if that is not 429. `EARLIER` is the header as it was.

const setInExpress = (value) => (_, response) => response.set(NAME, value);
const OF_EXPRESS = [
  [{ onDenied: (_, response) => response.json("later") }, NO_STORE],
  [{ handler: (_, response) => response.json("later") }, NO_STORE],
  [{ message: "later" }, NO_STORE],
  [{ handler: (...given) => given[2](tooMany()) }, NO_STORE],
  [{ onDenied: (_, response) => response.set(NAME, OWN).end() }, OWN],
  [{ onDenied: (_, response) => response.writeHead(429, WITH_OWN.headers).end() }, OWN],
  [{ handler: (...given) => void setImmediate(given[2]) }, EARLIER, 200],
  [{ handler: inTurn(setInExpress(NO_STORE), (...given) => given[2]()) }, NO_STORE, 200],
];

const OF_FASTIFY = [
  [{ onDenied: () => "later" }, NO_STORE],
  [{ onDenied: raise(tooMany()) }, NO_STORE],
  [{ onDenied: (_, reply) => void reply.hijack().raw.end() }, NO_STORE],
  [{ onDenied: (_, reply) => reply.header(NAME, OWN).send() }, OWN],
  [{ onDenied: (_, reply) => reply.send(new Response(null, WITH_OWN)) }, OWN],
];

const setInKoa = (koa) => koa.set(NAME, OWN);
const respondInKoa = (koa) => Object.assign(koa, { body: "later" });
const OF_KOA = [
  [{ onDenied: respondInKoa }, NO_STORE],
  [{ onDenied: raise(tooMany()) }, NO_STORE],
  [{ onDenied: inTurn(setInKoa, respondInKoa) }, OWN],
  [{ onDenied: inTurn(setInKoa, raise(tooMany())) }, OWN],
  [{ onDenied: raise(tooMany({ headers: { "Cache-Control": OWN } })) }, OWN],
];

const setInHono = (value) => (hono) => hono.header(NAME, value);
const OF_HONO = [
  ...["onDenied", "handler"].flatMap((name) => [
    [{ [name]: (hono) => hono.text("later", 429) }, NO_STORE],
    [{ [name]: () => Response.redirect("http://a/later") }, NO_STORE, 302],
    [{ [name]: raise(new HTTPException(429)) }, NO_STORE],
    [{ [name]: inTurn(setInHono(OWN), (hono) => hono.text("later", 429)) }, OWN],
    [{ [name]: () => new Response(null, WITH_OWN) }, OWN],
    [{ [name]: inTurn(setInHono(OWN), raise(new HTTPException(429))) }, OWN],
    [{ [name]: raise(new HTTPException(429, { res: new Response(null, WITH_OWN) })) }, OWN],
  ]),
  [{ message: "later" }, NO_STORE],
  [{ handler: (hono) => void Object.assign(hono, { res: hono.text("later", 429) }) }, NO_STORE],
  [{ handler: (_, next) => next() }, EARLIER, 200],
  [{ handler: (hono, next) => next().then(() => hono.res) }, EARLIER, 200],
  [{ handler: inTurn(setInHono(NO_STORE), (_, next) => next()) }, NO_STORE, 200],
];

const setInNest = (nest) => nest.switchToHttp().getResponse().header(NAME, OWN);
const OF_NEST = [
  // Without the module, another exception filter writes the denial.
  [{}, NO_STORE],
  [{ onDenied: () => new HttpException("later", 429) }, NO_STORE],
  [{ onDenied: inTurn(setInNest, () => new HttpException("later", 429)) }, OWN],
];

const OF_FETCH = [
  [{ onDenied: () => new Response("later") }, NO_STORE],
  [{ onDenied: () => Response.redirect("http://a/later") }, NO_STORE, 302],
  [{ onDenied: () => new Response("later", WITH_OWN) }, OWN],
];

const rewrite = (status) => () => new Response(null, { status, headers: { "x-middleware-rewrite": "http://a/later" } });
const OF_NEXT = [...OF_FETCH, [{ onDenied: rewrite(429) }, NO_STORE], [{ onDenied: rewrite(200) }, undefined, 200]];

for (const [name, ask, rows] of [
  ["Express", inExpress, OF_EXPRESS],
  ["Fastify", inFastify, OF_FASTIFY],
  ["Koa", inKoa, OF_KOA],
  ["Hono", inHono((hono, value) => hono.header(NAME, value)), OF_HONO],
  ["Hono with a placeholder response", inHono(({ res }, value) => res.headers.set(NAME, value)), OF_HONO],
  ["Nest on Express", inNest(), OF_NEST],
  ["Nest on Fastify", inNest(FastifyAdapter), OF_NEST],
  ["fetch", inWrapper(onFetch), OF_FETCH],
  ["Next", inWrapper(onNext), OF_NEXT],
]) {
  test(`${name}: a custom denial is cacheable only if its function says so`, async (context) => {
    for (const [index, [options, header, status = 429]] of rows.entries()) {
      for (const earlier of [undefined, EARLIER]) {
        const expected = [status, header === EARLIER ? earlier : header];
        assert.deepEqual(await ask(context, options, earlier), expected, `row ${index}, after ${earlier}`);
      }
    }
  });
}

test("a response that onDenied reuses does not get the header", async (context) => {
  const denied = new Response(null, { status: 429 });
  for (const ask of [inWrapper(onFetch), inHono()]) {
    assert.deepEqual(await ask(context, { onDenied: () => denied }), [429, NO_STORE]);
    assert.deepEqual([...denied.headers], []);
  }
});

test("Hono: a soft limit leaves the cookies of the handler's own response alone", async () => {
  const app = new Hono().use((hono, next) => hono.header("set-cookie", "earlier=1") ?? next());
  app.use(onHono({ ...CLOSED, handler: (_, next) => next() }));
  app.get("/", () => new Response("hello", { headers: { "set-cookie": "session=1" } }));
  assert.ok((await app.request("/")).headers.getSetCookie().includes("session=1"));
});
