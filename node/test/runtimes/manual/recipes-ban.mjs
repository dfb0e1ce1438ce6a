// Checks the recipe "Ban a client" in each framework of its table, and which requests escape the ban.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Controller, Get, Module, Req } from "@nestjs/common";
import { APP_GUARD, NestFactory } from "@nestjs/core";
import { FastifyAdapter } from "@nestjs/platform-fastify";
import Fastify from "fastify";
import { ManualClock, shared } from "ratelimit-rs";
import * as fastify from "ratelimit-rs/fastify";
import * as nest from "ratelimit-rs/nest";
import { setClock } from "ratelimit-rs/testing";
import { changed } from "../../support/manual.mjs";
import { seen, served } from "../../support/servers.mjs";
import { addLongDeadlines } from "../../support/time.mjs";
import { expectWarnings } from "../../support/web-warnings.mjs";
import { configured, inline, paste, recipeOf, SITE_LIMIT, sectionOf } from "./pasted-recipes.mjs";
import { from, header, limits, next, passes, redis } from "./recipes.mjs";

const TITLE = "Ban a client";
const PREFLIGHT = {
  method: "OPTIONS",
  headers: [
    ["origin", "https://app.example"],
    ["access-control-request-method", "GET"],
  ],
};
const AsyncFunction = (async () => {}).constructor;

/** Runs the recipe with other `lines` in place of those for Express, and returns its limiter. */
function attach(code, lines, names) {
  const program = addLongDeadlines(configured(code + lines)).replace(/^(import |app\.use).*\n/gm, "");
  const all = { shared, ...names };
  return new AsyncFunction(...Object.keys(all), `${program}; return banned;`)(...Object.values(all));
}

/** Returns the page's registrations, in its order. `limit` replaces the policy, and `hook` goes where the page says. */
function fastifySteps(limit, hook = "") {
  const steps = sectionOf("Attach a ban in your framework").inlines("await app.register").join("\n");
  return changed(changed(steps, 'limit: "sliding 100/minute"', hook + limit), "...storage", `${hook} ...storage`);
}

async function onFastify(context, code, ownLimit, steps) {
  const app = Fastify();
  const banned = await attach(code, steps, { app, rateLimit: fastify.rateLimit, byIp: fastify.byIp });
  app.addHook("preValidation", async (request) => {
    request.user = "ada";
  });
  app.get("/", async () => "");
  app.get("/own", { config: { rateLimit: ownLimit } }, async () => "");
  app.get("/exempt", { config: { rateLimit: false } }, async () => "");
  app.get("/settle", (request) => fastify.settle(request, 3).then(() => ""));
  app.get("/refund", (request) => fastify.refund(request).then(() => ""));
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
  Shop.prototype.refund = (request) => nest.refund(request);
  Get("refund")(Shop.prototype, "refund", Object.getOwnPropertyDescriptor(Shop.prototype, "refund"));
  Req()(Shop.prototype, "refund", 0);
  Controller()(Shop);
  class App {}
  const providers = [];
  const names = { providers, APP_GUARD, rateLimit: nest.rateLimit, byIp: nest.byIp };
  const banned = await attach(code, `providers.push(${inline("Attach a ban in your framework", "{ provide")})`, names);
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
    ${code}${SITE_LIMIT}
    app.get("/own", rateLimit("sliding 3/minute", { ...common, name: "own" }), (_, response) => response.end());`;
  return paste(context, program, "banned");
}

const BY_USER = { limit: "sliding 3/minute", name: "own", key: (request) => request.user };

/** How to start each application, and the paths that escape its ban. `/own` allows 3 requests, and `/` allows 5. */
const APPLICATIONS = {
  Express: [onExpress, ["/exempt"]],
  Fastify: [
    (...given) =>
      onFastify(...given, { limit: "sliding 3/minute", name: "own" }, fastifySteps('limit: "sliding 5/minute"')),
    ["/exempt"],
  ],
  "Fastify, where a route's max replaces the plugin's": [
    (...given) => onFastify(...given, { max: 3 }, fastifySteps("max: 5, timeWindow: 60_000")),
    ["/exempt"],
  ],
  "Fastify, where a route inherits the plugin's hook": [
    (...given) => onFastify(...given, BY_USER, fastifySteps('limit: "sliding 5/minute"', 'hook: "preHandler",')),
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
    // In Nest, a preflight without an OPTIONS route is a request for an unknown path.
    if (!name.startsWith("Nest")) {
      const stopped = await app.ask("/", PREFLIGHT);
      assert.deepEqual([stopped.status, stopped.headers["retry-after"], stopped.body], [200, "3600", ""]);
    }

    seen.peer = "192.0.2.1";
    await limits(app, "/", 5);
    assert.doesNotMatch(JSON.stringify((await app.ask("/")).headers), /bans|1000000/);
    seen.peer = "203.0.113.9";
    await new Function("banned", `return ${inline(TITLE, "banned.reset")}`)(app.banned);
    await limits(app, "/own", 3);
    expectWarnings();
  });
}

const PLUGINS = [
  ['limit: "sliding 5/day"', ""],
  ['limit: "sliding 5/day"', 'hook: "preHandler", '],
  ['max: "sliding 5/day"', ""],
];

for (const [index, [limit, hook]] of PLUGINS.entries()) {
  test(`beside a ban, two instances of Fastify with ${hook}${limit} share, settle and refund`, async (context) => {
    const own = { limit: "sliding 3/day", key: () => `user ${index}` };
    const code = configured(recipeOf(TITLE), redis.url);
    const start = () => onFastify(context, code, own, fastifySteps(limit, hook));
    const [first, second] = [await start(), await start()];
    const [payer, user] = [from(`198.18.${index}.1`), from(`198.18.${index}.2`)];
    seen.peer = "10.0.0.1";
    await passes(first, "/refund", 6, payer);
    await passes(first, "/settle", 0, payer);
    await limits(second, "/", 2, payer);
    await passes(first, "/own", 1, user);
    await limits(second, "/own", 1, user);
    await first.banned.block(`198.18.${index}.3`, { ms: 3_600_000 });
    await limits(second, "/", 0, from(`192.0.2.1, 198.18.${index}.3`));
    expectWarnings();
  });
}

test("beside a ban, a refund without a name reaches the limit of Nest's module", async (context) => {
  const app = await onNest(context, recipeOf(TITLE));
  seen.peer = "192.0.2.1";
  assert.equal(await next(app, "/refund", 6), 200);
});
