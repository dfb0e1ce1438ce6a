// Objects that Nest injects in the proxies of `@nestjs/observe`. nest.test.mjs runs the module and its guards under it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Controller, Get, Module, Req, UseGuards } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { MeterProvider } from "@opentelemetry/sdk-metrics";
import { checkAll, consumeAll, Limiter, ManualClock, pacedFetch, shared, swapStore } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { byHeader, byIp, RateLimit, RateLimitModule, rateLimit, settle } from "ratelimit-rs/nest";
import { observe } from "ratelimit-rs/opentelemetry";
import { setClock } from "ratelimit-rs/testing";
import { injected, instrument } from "../../support/nest-observe.mjs";
import { until } from "../../support/programs.mjs";
import { served, statuses } from "../../support/servers.mjs";
import { deadlineMs } from "../../support/time.mjs";
import { expectWarnings } from "../../support/web-warnings.mjs";

const [ONE, NINE] = ["sliding 1/day", "sliding 9/day"];
const key = () => "ada";
const inMemory = (name) => shared(NINE, { name, store: "memory://" });

function table() {
  const rows = new Map();
  return swapStore({ load: (key) => rows.get(key), swap: (key, _old, next) => Boolean(rows.set(key, next)) });
}

/** Starts an application with a module for each of `limits`, and a route for each path of `routes`. */
async function start(context, limits, routes = { a: [] }, handle = () => {}) {
  class Routes {}
  for (const [path, decorators] of Object.entries(routes)) {
    Routes.prototype[path] = (request) => handle(request);
    Req()(Routes.prototype, path, 0);
    Reflect.decorate([Get(path), ...decorators], Routes.prototype, path, { value: Routes.prototype[path] });
  }
  const imports = limits.map((options) => RateLimitModule.forRootAsync({ useFactory: () => injected(options) }));
  const root = Reflect.decorate(
    [Module({ imports, controllers: [Reflect.decorate([Controller()], Routes)] })],
    class {},
  );
  const nest = await NestFactory.create(root, { logger: false, abortOnError: false, instrument });
  return served(context, (await nest.init()).getHttpServer());
}

for (const [kind, create] of Object.entries({
  limiter: () => new Limiter(NINE),
  view: () => new Limiter("sliding 99/day").withLimits(NINE),
  "shared limiter": inMemory,
})) {
  test(`checkAll, consumeAll and pacedFetch take an injected ${kind}, and any of its proxies settles its part`, async () => {
    const limiter = create("parts");
    const [one, other] = [await injected(limiter), await injected(limiter)];
    assert.equal(await (await checkAll([[one, "ada", 5]])).settle(other, 2), -3);
    assert.equal(await (await consumeAll([[one, "ada", 5]], { timeoutMs: 0 })).settle(limiter, 2), -3);
    await pacedFetch(one, { key: "ada", timeoutMs: 0, fetch: async () => new Response() })("http://127.0.0.1/");
    assert.equal(await limiter.remaining("ada"), 4);
  });

  test(`an injected ${kind} is charged after an estimate of 0`, async (context) => {
    const limiter = create("estimates");
    const limits = [{ limit: await injected(limiter), key, cost: () => 0 }];
    const app = await start(context, limits, undefined, (request) => settle(request, 20));
    assert.deepEqual(await statuses(app, "/a", 2), [200, 429]);
    assert.equal(limiter.stats().allowed, 0);
  });
}

test("a proxy tells its view from an equal one in another part", async () => {
  const limiter = new Limiter(NINE);
  const [one, other] = [limiter.withLimits(NINE), limiter.withLimits(NINE)];
  const parts = [one, other].map((view, index) => [view, `user ${index}`, 5]);
  assert.equal(checkAll(parts).settle(await injected(other), 1), -4);
});

test("the rollback of an injected limiter is sent although its circuit breaker has opened", async (context) => {
  const rows = new Map();
  let isDown = false;
  const load = context.mock.fn((key) => (isDown ? Promise.reject(new Error("down")) : rows.get(key)));
  const swap = context.mock.fn((key, _old, next) => Boolean(rows.set(key, next)));
  const limiter = shared(NINE, { name: "api", store: swapStore({ load, swap }), deadlineMs });
  async function openBreaker() {
    isDown = true;
    let user = 0;
    const loadsOfCheck = async () => {
      load.mock.resetCalls();
      await limiter.check(`user ${user++}`);
      return load.mock.callCount();
    };
    await until(loadsOfCheck, (loads) => loads === 0);
    isDown = false;
    return false;
  }
  const closed = { limit: "0/day", name: "closed", skip: openBreaker };
  const app = await start(context, [{ limit: await injected(limiter), key }, closed]);
  assert.deepEqual(await statuses(app, "/a", 1), [429]);
  await until(
    () => swap.mock.callCount(),
    (writes) => writes === 2,
  );
});

test("a manual clock is the same as its proxies", async (context) => {
  const clock = new ManualClock();
  context.after(setClock(await injected(clock)));
  const clocks = [undefined, clock, await injected(clock)];
  assert.ok(checkAll(clocks.map((clock) => [new Limiter(ONE, { clock }), "ada"])).allowed);
  const [a, b] = clocks.slice(1).map((clock) => [RateLimit(ONE, { name: "codes", clock })]);
  const app = await start(context, [], { a, b });
  assert.deepEqual([await statuses(app, "/a", 1), await statuses(app, "/b", 1)], [[200], [429]]);
});

test("a dry run warns that it shares counters through a proxy of the store", async (context) => {
  const store = table();
  const open = (store) => shared(NINE, { name: "api", store, deadlineMs });
  const dryRun = { limit: open(await injected(store)), name: "trial", dryRun: true };
  await statuses(await start(context, [{ limit: open(store) }, dryRun]), "/a", 1);
  expectWarnings(/^shared_counters/);
});

test("a plan keeps its limiter, if each request has a new proxy of its store", async (context) => {
  const store = table();
  const guard = rateLimit(async () => ({ limit: ONE, name: "api", store: await injected(store), deadlineMs }));
  const app = await start(context, [], { a: [UseGuards(guard)] });
  assert.deepEqual(await statuses(app, "/a", 2), [200, 429]);
  // These are the limiters that the metrics exporters read.
  assert.equal(guard[Symbol.for("ratelimit-rs.limit")].limiters().length, 1);
});

test("what a guard rejects is limited, if each request has a new proxy of the replaced limiter", async (context) => {
  const quota = new Limiter(NINE);
  const a = [UseGuards({ canActivate: () => false }), RateLimit(NINE, { afterGuards: true })];
  const app = await start(context, [{ limit: () => injected(quota.withLimits(ONE)) }], { a });
  assert.deepEqual(await statuses(app, "/a", 2), [403, 429]);
});

test("key sources, a store and a concurrency limit can be injected", async (context) => {
  const jobs = await injected(concurrency(1));
  const sources = [await injected(byIp({ trustedProxies: 1 })), await injected(byHeader("host"))];
  const stored = { limit: NINE, name: "api", store: await injected(table()), deadlineMs, key: await injected(sources) };
  const app = await start(context, [stored, { limit: jobs, key }]);
  const lease = await injected(await jobs.hold("ada"));
  assert.deepEqual(await statuses(app, "/a", 1), [429]);
  await lease.release();
  assert.deepEqual(await statuses(app, "/a", 1), [200]);
  expectWarnings();
});

test("an injected paced client can become the global fetch", async (context) => {
  const send = context.mock.method(globalThis, "fetch", async () => new Response());
  const paced = pacedFetch(new Limiter(NINE), { timeoutMs: 0 });
  for (globalThis.fetch of [await injected(paced), (await injected({ paced })).paced]) await fetch("http://127.0.0.1/");
  await new Promise(setImmediate);
  assert.equal(send.mock.callCount(), 2);
  expectWarnings();
});

test("observing a proxy does not replace its limiter or guard", async () => {
  const meter = new MeterProvider().getMeter("test");
  for (const [name, value] of Object.entries({ api: new Limiter(ONE), jobs: concurrency(1), ban: rateLimit(ONE) })) {
    observe({ [name]: value }, meter);
    observe({ [name]: await injected(value) }, meter);
  }
  expectWarnings();
});

test("an application's own proxies of one limiter keep their keys apart, also in a rollback", async (context) => {
  const limiter = new Limiter(NINE);
  const ofTenant = (tenant) =>
    new Proxy(limiter, {
      get(target, name) {
        if (name === "check" || name === "refund") return (key, last) => target[name](`${tenant}:${key}`, last);
        return typeof target[name] === "function" ? target[name].bind(target) : target[name];
      },
    });
  const tenants = { "/a": ofTenant("a"), "/b": ofTenant("b") };
  const app = await start(
    context,
    [
      { limit: ({ url }) => tenants[url], key },
      { limit: ONE, name: "inner", perRoute: true },
    ],
    { a: [], b: [] },
  );
  for (const path of ["/a", "/b"]) assert.deepEqual(await statuses(app, path, 2), [200, 429]);
  assert.deepEqual([limiter.remaining("a:ada"), limiter.remaining("b:ada")], [8, 8]);
});

test("a plan keeps its counters, if each request has a new proxy of a guard with a plan function", async (context) => {
  const guard = rateLimit(() => ONE, { key });
  const app = await start(context, [{ limit: () => injected(guard) }]);
  assert.deepEqual(await statuses(app, "/a", 2), [200, 429]);
});
