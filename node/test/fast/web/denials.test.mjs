// One client's denial never reaches another, through a cache or through a response that `onDenied` reuses.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";
import { createAdaptorServer } from "@hono/node-server";
import { HttpException } from "@nestjs/common";
import Fastify from "fastify";
import { Hono } from "hono";
import Koa from "koa";
import { Limiter } from "ratelimit-rs";
import { rateLimit as onFastify } from "ratelimit-rs/fastify";
import { rateLimit as onFetch } from "ratelimit-rs/fetch";
import { rateLimit as onHono } from "ratelimit-rs/hono";
import { rateLimit as onKoa } from "ratelimit-rs/koa";
import { rateLimit as onNext } from "ratelimit-rs/next";
import { served, start } from "../../support/servers.mjs";

const key = () => "ada";

test("Hono: no-store replaces the Cache-Control of an earlier middleware", async () => {
  for (const set of [(hono, ...header) => hono.header(...header), ({ res }, ...header) => res.headers.set(...header)]) {
    const app = new Hono().use((context, next) => {
      set(context, "cache-control", "public");
      return next();
    });
    app.get("/", onHono("sliding 1/day", { key }), (context) => context.text("hello"));
    assert.equal((await app.request("/")).headers.get("cache-control"), "public");
    assert.equal((await app.request("/")).headers.get("cache-control"), "no-store");
  }
});

const USERS = ["ada", "bob", "eve"];
const cookieOf = ({ url }) => `session=${url.split("?")[1]}`;

async function assertOwnCookies(app, body) {
  for (const user of USERS) {
    const response = await fetch(`http://127.0.0.1:${app.port}/?${user}`);
    assert.deepEqual([response.status, response.headers.getSetCookie()], [429, [`session=${user}`]]);
    assert.match(await response.text(), body);
  }
}

function inWrappers(rateLimit, onDenied) {
  const inner = rateLimit("0/day", { key, onDenied })(assert.fail);
  return rateLimit("9/day", { key })(async (request) => {
    const response = await inner(request);
    response.headers.append("set-cookie", cookieOf(request));
    return response;
  });
}

function inHono(options) {
  async function renewSession(context, next) {
    await next();
    context.res.headers.append("set-cookie", cookieOf(context.req));
  }
  return new Hono().use(onHono("9/day", { key }), renewSession, onHono("0/day", { key, ...options })).fetch;
}

/** Each sets a cookie between two limits, where the outer one has not yet copied the response for its headers. */
const HANDLERS = {
  fetch: (onDenied) => inWrappers(onFetch, onDenied),
  Next: (onDenied) => inWrappers(onNext, onDenied),
  Hono: (onDenied) => inHono({ onDenied }),
  "Hono's handler": (handler) => inHono({ handler }),
};

for (const [name, create] of Object.entries(HANDLERS)) {
  test(`${name}: a constant Response collects no cookies`, async () => {
    const denied = new Response(null, { status: 429 });
    const handler = create(() => denied);
    for (const user of USERS) {
      const { status, headers } = await handler(new Request(`http://site/?${user}`));
      assert.deepEqual([status, headers.getSetCookie()], [429, [`session=${user}`]]);
    }
  });
}

test("Fastify: a constant Response or error collects no cookies", async (context) => {
  const error = Object.assign(new Error("later"), { statusCode: 429, headers: {} });
  const denied = new Response(null, { status: 429 });
  for (const [onDenied, body] of [
    [() => error, /later/],
    [(_, reply) => reply.send(denied), /^$/],
  ]) {
    const app = Fastify();
    await app.register(onFastify, { limit: "0/day", onDenied });
    app.addHook("onSend", async (request, reply) => void reply.header("set-cookie", cookieOf(request)));
    await app.get("/", assert.fail).ready();
    await assertOwnCookies(await served(context, app.server), body);
  }
});

test("Koa: a constant Response collects no cookies", async (context) => {
  const denied = new Response(null, { status: 429 });
  const app = new Koa().use(async (koa, next) => {
    await next();
    koa.append("set-cookie", cookieOf(koa));
  });
  function onDenied(koa) {
    koa.body = denied;
  }
  app.use(onKoa("0/day", { onDenied }));
  await assertOwnCookies(await served(context, createServer(app.callback())), /^$/);
});

for (const name of ["Nest on Express", "Nest on Fastify"]) {
  test(`${name}: a constant exception collects no cookies`, async (context) => {
    const denied = new HttpException("later", 429);
    function onDenied(nest) {
      const http = nest.switchToHttp();
      http.getResponse().header("set-cookie", cookieOf(http.getRequest()));
      return denied;
    }
    const app = await start(context, name, () => [{ path: "/", limits: [["0/day", { onDenied }]] }]);
    await assertOwnCookies(app, /later/);
  });
}

// These come last, because @hono/node-server replaces the global Response.
for (const [name, create] of Object.entries(HANDLERS)) {
  test(`${name}: on @hono/node-server, a constant Response with a body collects no cookies`, async (context) => {
    const app = await served(context, createAdaptorServer({ fetch: create(() => denied) }));
    const denied = new Response("later", { status: 429 });
    await assertOwnCookies(app, /^later$/);
  });
}

test("a blocked client and one that has used up its limit get their own texts, although their waits are equal", async () => {
  const limiter = new Limiter("1/minute", { clock: () => 0 });
  limiter.check("ada");
  limiter.block("bob", { ms: 60_000 });
  const handler = onFetch(limiter, { key: ({ url }) => url.slice(-3) })(() => new Response());
  const detailFor = async (user) => (await (await handler(new Request(`http://site/${user}`))).json()).detail;
  assert.match(await detailFor("ada"), /is used up/);
  assert.match(await detailFor("bob"), /is blocked/);
});

test("two denials with the same permits left get their own texts, if only one of them costs more than that", async () => {
  // A limiter of the application may deny for reasons of its own.
  const limiter = new Limiter("5/minute", { clock: () => 0 });
  limiter.check("ada", 3);
  const denial = limiter.check("ada", 3);
  const own = { policies: limiter.policies, check: (_, cost) => ({ ...denial, cost }), refund: () => 0 };
  const handler = onFetch(own, { key, cost: ({ url }) => Number(url.at(-1)) })(assert.fail);
  for (const [cost, detail] of [
    [3, /^The request costs more than policy "default" has left/],
    [2, /^Policy "default" is used up/],
    [4, /^The request costs more/],
  ]) {
    assert.match((await (await handler(new Request(`http://site/${cost}`))).json()).detail, detail);
  }
});
