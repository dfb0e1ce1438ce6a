// Checks the recipe "Ban a client" in each framework of its table, and which requests escape the ban.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Controller, Get, Module } from "@nestjs/common";
import { APP_GUARD, NestFactory } from "@nestjs/core";
import { FastifyAdapter } from "@nestjs/platform-fastify";
import Fastify from "fastify";
import { Limiter, ManualClock } from "ratelimit-rs";
import * as fastify from "ratelimit-rs/fastify";
import * as nest from "ratelimit-rs/nest";
import { setClock } from "ratelimit-rs/testing";
import { seen, served } from "../support/servers.mjs";
import { expectWarnings } from "../support/web-warnings.mjs";
import { changed, inline, paste, recipeOf } from "./pasted-recipes.mjs";
import { header, limits } from "./recipes.mjs";

const TITLE = "Ban a client";
const PREFLIGHT = {
  method: "OPTIONS",
  headers: [
    ["origin", "https://app.example"],
    ["access-control-request-method", "GET"],
  ],
};
const AsyncFunction = (async () => {}).constructor;

/** Runs the recipe with a line of the table in place of its lines for Express, and returns its limiter. */
function attach(code, start, names, around = (line) => line) {
  const lines = code.replace(/^(import |app\.use).*\n/gm, "");
  const all = { Limiter, ...names };
  return new AsyncFunction(...Object.keys(all), `${lines}${around(inline(TITLE, start))}; return banned;`)(
    ...Object.values(all),
  );
}

async function onFastify(context, code, ownLimit, limit) {
  const app = Fastify();
  await app.register(fastify.rateLimit, limit);
  const banned = await attach(code, "await app.register", { app, rateLimit: fastify.rateLimit });
  app.addHook("preValidation", async (request) => {
    request.user = "ada";
  });
  app.get("/", async () => "");
  app.get("/own", { config: { rateLimit: ownLimit } }, async () => "");
  app.get("/exempt", { config: { rateLimit: false } }, async () => "");
  await app.ready();
  return { banned, ...(await served(context, app.server)) };
}

async function onNest(context, code, ...adapter) {
  const routes = { "/": [], "/own": [nest.RateLimit("sliding 3/minute")], "/exempt": [nest.SkipRateLimit()] };
  class Shop {}
  for (const [path, decorators] of Object.entries(routes)) {
    Shop.prototype[path] = () => "";
    const method = Object.getOwnPropertyDescriptor(Shop.prototype, path);
    for (const decorate of [Get(path), ...decorators]) decorate(Shop.prototype, path, method);
  }
  Controller()(Shop);
  class App {}
  const providers = [];
  const names = { providers, APP_GUARD, rateLimit: nest.rateLimit };
  const banned = await attach(code, "{ provide", names, (line) => `providers.push(${line})`);
  const canActivate = (call) => call.switchToHttp().getRequest().headers["x-token"] !== "wrong";
  providers.push({ provide: APP_GUARD, useValue: { canActivate } });
  Module({ imports: [nest.RateLimitModule.forRoot("sliding 5/minute")], controllers: [Shop], providers })(App);
  const app = await NestFactory.create(App, ...adapter, { logger: false });
  await app.init();
  await app.getHttpAdapter().getInstance().ready?.();
  return { banned, ...(await served(context, app.getHttpServer())) };
}

function onExpress(context, code) {
  const program = `app.get("/exempt", (_, response) => response.end());
    ${code}
    app.get("/own", rateLimit("sliding 3/minute", { name: "own" }), (_, response) => response.end());`;
  return paste(context, program, "banned");
}

const BY_USER = { limit: "sliding 3/minute", name: "own", key: (request) => request.user };

/** How to start each application, and the paths that escape its ban. `/own` allows 3 requests, and `/` allows 5. */
const APPLICATIONS = {
  Express: [onExpress, ["/exempt"]],
  Fastify: [
    (...given) => onFastify(...given, { limit: "sliding 3/minute", name: "own" }, { limit: "sliding 5/minute" }),
    ["/exempt"],
  ],
  "Fastify, where a route's max replaces the plugin's": [
    (...given) => onFastify(...given, { max: 3 }, { max: 5, timeWindow: 60_000 }),
    ["/exempt"],
  ],
  "Fastify, where a route inherits the plugin's hook": [
    (...given) => onFastify(...given, BY_USER, { limit: "sliding 5/minute", hook: "preHandler" }),
    ["/exempt"],
  ],
  "Nest on Express": [onNest, ["/unknown"]],
  "Nest on Fastify": [(...given) => onNest(...given, new FastifyAdapter()), ["/unknown"]],
};

for (const [name, [start, escaping]] of Object.entries(APPLICATIONS)) {
  test(`a ban covers a route with its own limit in ${name}`, async (context) => {
    context.after(setClock(new ManualClock(0)));
    const app = await start(context, recipeOf(TITLE));
    seen.peer = "203.0.113.9";
    const escaped = [];
    for (const path of ["/", "/own", "/exempt", "/unknown"]) {
      const { status, headers } = await app.ask(path);
      if (status === 429) assert.equal(headers["retry-after"], "3600");
      else escaped.push(path);
    }
    assert.deepEqual(escaped, escaping);
    assert.equal((await app.ask("/", header("x-token", "wrong"))).status, 429);
    assert.notEqual((await app.ask("/", PREFLIGHT)).status, 429);

    seen.peer = "192.0.2.1";
    await limits(app, "/", 5);
    assert.doesNotMatch(JSON.stringify((await app.ask("/")).headers), /bans|1000000/);
    seen.peer = "203.0.113.9";
    new Function("banned", inline(TITLE, "banned.reset"))(app.banned);
    await limits(app, "/own", 3);
    expectWarnings();
  });

  // In Nest, a preflight without an OPTIONS route is a request for an unknown path.
  if (name.startsWith("Nest")) continue;
  test(`a ban with countPreflight covers preflights in ${name}`, async (context) => {
    const app = await start(context, changed(recipeOf(TITLE), '"off"', '"off", countPreflight: true'));
    seen.peer = "203.0.113.9";
    assert.equal((await app.ask("/", PREFLIGHT)).status, 429);
  });
}
