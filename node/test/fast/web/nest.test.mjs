// What only Nest has: the module and its decorators. web-recipes.test.mjs has their usual use.
import { All, Catch, Controller, Get, HttpException, Module, Next, UseGuards, UseInterceptors } from "@nestjs/common";
import { APP_FILTER, APP_GUARD, NestFactory } from "@nestjs/core";
import { FastifyAdapter } from "@nestjs/platform-fastify";
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { Limiter, shared } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { RateLimit, RateLimitException, RateLimitModule, SkipRateLimit, rateLimit, settle } from "ratelimit-rs/nest";
import { instrument } from "../../support/nest-observe.mjs";
import { served, statuses } from "../../support/servers.mjs";
import { expectWarnings } from "../../support/web-warnings.mjs";
import { deadlineMs } from "../../support/time.mjs";

const [ONE, TWO] = ["sliding 1/day", "sliding 2/day"];
const key = ({ user }) => user;
const logIn = {
  canActivate(context) {
    const request = context.switchToHttp().getRequest();
    return (request.user = request.query.user) !== undefined;
  },
};
const LoggedIn = () => UseGuards(logIn);

/** Makes a controller from the decorators of each path, and its own. */
function controller(routes, ...own) {
  class Routes {}
  for (const [path, decorators] of Object.entries(routes)) {
    Routes.prototype[path] = () => "hello";
    Reflect.decorate([Get(path), ...decorators], Routes.prototype, path, Object.getOwnPropertyDescriptor(Routes.prototype, path));
  }
  return Reflect.decorate([Controller(), ...own], Routes);
}

const SETUPS = [["Express", () => []], ["Fastify", () => [new FastifyAdapter()]], ["Express with Observe", () => [], { instrument }]];

for (const [index, [name, adapter, settings]] of SETUPS.entries()) {
  async function start(context, metadata) {
    const nest = await NestFactory.create(Reflect.decorate([Module(metadata)], class {}), ...adapter(), { logger: false, ...settings });
    await nest.init();
    await nest.getHttpAdapter().getInstance().ready?.();
    return served(context, nest.getHttpServer());
  }

  /** Starts an application, and compares the statuses of each path. */
  const each = (title, metadata, expected, ...warnings) => test(`Nest on ${name}: ${title}`, async (context) => {
    // A dry run warns once a second.
    context.mock.method(Date, "now", () => 5000);
    const app = await start(context, metadata);
    for (const [path, all] of Object.entries(expected)) assert.deepEqual(await statuses(app, `/${path}`, all.length), all, path);
    expectWarnings(...warnings);
  });

  for (const [kind, limit] of [["a policy", "sliding 11/day"], ["a plan function", () => "sliding 12/day"]]) {
    const paths = [..."abcdefghijkl"];
    each(`many routes with ${kind} get their first requests without a warning`, {
      controllers: [controller(Object.fromEntries(paths.map((path) => [path, [RateLimit(limit)]])))],
    }, Object.fromEntries(paths.map((path) => [path, [200]])));
  }

  each("controllers with one class name in a store have separate counters", {
    // The store outlives the test, so each setup has another policy.
    imports: [RateLimitModule.forRoot(TWO, { name: "site", store: "memory://" })],
    controllers: [["a"], ["b"], ["c", "own"], ["d", "own"]].map(([path, own]) =>
      controller({ [path]: [] }, RateLimit(`sliding 1/${index + 2}d`, own && { name: own }))),
  }, { b: [200, 429], a: [200, 429], c: [200], d: [429] });

  each("a decorator cannot inherit the store of the module's limiter, and warns", {
    imports: [RateLimitModule.forRoot(shared("9/day", { name: "site", store: () => 1 }))],
    controllers: [controller({ a: [RateLimit(ONE)] })],
  }, { a: [200, 429] }, /^not_inherited: the limit "sliding 1\/day" has no store.*"site"/);

  for (const [ofModule, ofRoute] of [[{ onStoreError: "local" }, {}], [{}, { onStoreError: "deny" }]]) {
    each(`a decorator counts in memory if the module's store is undefined, with ${JSON.stringify(ofRoute)}`, {
      imports: [RateLimitModule.forRootAsync({ useFactory: () => ({ limit: TWO, name: "site", store: undefined, ...ofModule }) })],
      controllers: [controller({ a: [RateLimit(ONE, ofRoute)] })],
    }, { a: [200, 429] });
  }

  each("a decorator can have a store's options although the module has no store", {
    imports: [RateLimitModule.forRoot(TWO)],
    controllers: [controller({ a: [RateLimit(ONE, { onStoreError: "local" })] })],
  }, { a: [200, 429] });

  each("a decorator that is turned off leaves the module's limit in force, unless the route skips it", {
    imports: [RateLimitModule.forRoot(TWO)],
    controllers: [controller({ a: [RateLimit(ONE, { enabled: false })], b: [RateLimit(ONE, { enabled: false }), SkipRateLimit()] })],
  }, { a: [200, 200, 429], b: [200, 200] });

  each("a route stays exempt beside a dry run, or a limit for other methods", {
    imports: [RateLimitModule.forRoot(ONE)],
    controllers: [controller({
      a: [RateLimit(TWO, { dryRun: true }), SkipRateLimit()], b: [RateLimit(TWO, { methods: ["POST"] }), SkipRateLimit()],
    })],
  }, { a: [200, 200], b: [200, 200] });

  each("a module that is turned off does not remove another from decorated routes", {
    imports: [RateLimitModule.forRoot("90/day", { enabled: false }), RateLimitModule.forRoot(TWO)],
    controllers: [controller({ a: [RateLimit(ONE)] })],
  }, { a: [200, 200, 429] });

  const Settling = () => UseInterceptors({
    intercept: (context, next) => settle(context.switchToHttp().getRequest(), 800).then(() => next.handle()),
  });
  for (const modules of [[{ afterGuards: true }], [{ name: "first" }, { name: "second" }]]) {
    each(`settle does not charge the modules ${JSON.stringify(modules)} for a decorator that is turned off`, {
      imports: modules.map((options) => RateLimitModule.forRoot(TWO, options)),
      controllers: [controller({ a: [RateLimit("9000/day", { enabled: false }), Settling()] })],
    }, { a: [200, 200, 429] });
  }

  const quota = new Limiter(TWO);
  each("a plan's view does not warn of the store that its route inherits", {
    imports: [RateLimitModule.forRoot(TWO, { name: "site", store: "memory://", onStoreError: "local" })],
    controllers: [controller({ a: [RateLimit(() => quota.withLimits(ONE))] })],
  }, { a: [200, 429] });

  for (const hasModule of [true, false]) {
    each(`a route's decorators replace its controller's, ${hasModule ? "with" : "without"} the module`, {
      imports: hasModule ? [RateLimitModule.forRoot("0/day")] : [],
      controllers: [
        controller({ a: [], b: [], own: [RateLimit(TWO)], free: [SkipRateLimit()], both: [RateLimit(TWO), RateLimit(ONE)] }, RateLimit(ONE)),
        controller({ c: [], d: [RateLimit(ONE)], e: [UseGuards(rateLimit(ONE))] }, SkipRateLimit()),
      ],
    }, { a: [200], b: [429], own: [200, 200, 429], free: [200, 200], both: [200, 429], c: [200, 200], d: [200, 429], e: [200, 429] });

    each(`other methods keep their default limit, ${hasModule ? "with" : "without"} the module`, {
      imports: hasModule ? [RateLimitModule.forRoot(ONE)] : [],
      controllers: [controller(
        { get: [RateLimit(TWO, { methods: ["GET"] })], post: [RateLimit(TWO, { methods: ["POST"] })] },
        ...(hasModule ? [] : [RateLimit(ONE)]),
      )],
    }, { get: [200, 200, 429], post: [200, 429] });

    each(`a dry run replaces no limit, ${hasModule ? "with" : "without"} the module`, {
      imports: hasModule ? [RateLimitModule.forRoot(TWO)] : [],
      controllers: [controller({ a: [RateLimit(TWO, { dryRun: true })] }, RateLimit(ONE)), controller({ b: [RateLimit(ONE, { dryRun: true })] })],
    }, { a: [200, 429], b: [200, 200, hasModule ? 429 : 200] }, /^dry_run/);

    // Each of these tests has an application with the same name and limit.
    const named = () => [RateLimit(ONE, { name: "codes" })];
    each(`routes share a named limit, ${hasModule ? "with" : "without"} the module`, {
      imports: hasModule ? [RateLimitModule.forRoot("0/day")] : [],
      controllers: [controller({ send: named() }), controller({ resend: named() })],
    }, { send: [200], resend: [429] });
  }

  for (const methods of [["GET", "POST"], ["POST", "GET"]]) {
    test(`Nest on ${name}: each method of one handler has its own limits, if ${methods[0]} comes first`, async (context) => {
      class Form {
        handle() {}
      }
      const decorators = [All(), RateLimit(TWO, { methods: ["POST"] })];
      Reflect.decorate(decorators, Form.prototype, "handle", Object.getOwnPropertyDescriptor(Form.prototype, "handle"));
      const controllers = [Reflect.decorate([Controller()], Form)];
      const app = await start(context, { imports: [RateLimitModule.forRoot(ONE)], controllers });
      const found = {};
      for (const method of methods) found[method] = await statuses(app, "/", 3, { method, json: method === "POST" ? {} : undefined });
      assert.deepEqual(found, { GET: [200, 429, 429], POST: [200, 200, 429] });
    });
  }

  each("perRoute counts by pattern", {
    imports: [RateLimitModule.forRoot(ONE, { perRoute: true })], controllers: [controller({ "a/:id": [], b: [] })],
  }, { "a/1": [200], "a/2": [429], b: [200, 429] });

  each("a key from a guard that runs later warns", {
    imports: [RateLimitModule.forRoot(ONE, { key })], controllers: [controller({ a: [LoggedIn()] })],
  }, { "a?user=ada": [200, 200] }, /^missing_key: .*afterGuards: true/);

  each("afterGuards has that key, and without it failed logins count, in any order of the decorators", {
    imports: [RateLimitModule.forRoot(ONE, { key, afterGuards: true })],
    controllers: [controller({
      a: [LoggedIn()], b: [LoggedIn(), RateLimit(TWO, { key, afterGuards: true })],
      c: [RateLimit(ONE), LoggedIn()], d: [LoggedIn(), RateLimit(ONE)],
    })],
  }, { "a?user=ada": [200, 429], "a?user=bob": [200], "b?user=ada": [200, 200, 429], c: [403, 429], d: [403, 429] }, /^not_inherited: .*Routes.c .*Repeat key/);

  for (const isFirst of [true, false]) {
    const rejecting = Module({ providers: [{ provide: APP_GUARD, useValue: { canActivate: () => false } }] });
    const imports = [RateLimitModule.forRoot(ONE), Reflect.decorate([rejecting], class {})];
    each(`the module counts what ${isFirst ? "a later" : "an earlier"} import's guard rejects`, {
      imports: isFirst ? imports : imports.reverse(), controllers: [controller({ a: [] })],
    }, { a: [403, 429] });
  }

  const inRoot = (...guards) => guards.map((useValue) => ({ provide: APP_GUARD, useValue }));
  each("the module counts what the root's guard rejects, once, and a route's limit by user still gets its user", {
    imports: [RateLimitModule.forRoot(TWO)], providers: inRoot(logIn),
    controllers: [controller({ a: [], b: [RateLimit(ONE)], c: [RateLimit(ONE, { key })], d: [SkipRateLimit()] })],
  }, { "a?user=ada": [200], a: [403, 429], b: [403, 429], "c?user=ada": [200, 429], "c?user=bob": [200], c: [403, 403, 429], d: [403] });

  for (const options of [{ dryRun: true }, { enabled: false }, { methods: ["POST"] }]) {
    each(`the module counts what the root's guard rejects, beside a limit by user with ${Object.keys(options)}`, {
      imports: [RateLimitModule.forRoot(TWO)], providers: inRoot(logIn),
      controllers: [controller({ a: [RateLimit("9/day", { key, ...options })] })],
    }, { "a?user=ada": [200], a: [403, 403, 429] });
  }

  each("a second module's limit by address also counts what the root's guard rejects, once", {
    imports: [RateLimitModule.forRoot("9/day", { name: "first" }), RateLimitModule.forRoot(TWO)], providers: inRoot(logIn),
    controllers: [controller({ a: [], b: [RateLimit(ONE)] })],
  }, { "a?user=ada": [200], a: [403, 429], "b?user=ada": [200, 429] });

  each("a second module's limit by user stays after the root's guard", {
    imports: [RateLimitModule.forRoot("9/day", { name: "first" }), RateLimitModule.forRoot(ONE, { key })], providers: inRoot(logIn),
    controllers: [controller({ a: [] })],
  }, { "a?user=ada": [200, 429], "a?user=bob": [200] });

  each("a module's limit by user stays after the root's guard", {
    imports: [RateLimitModule.forRoot(ONE, { key })], providers: inRoot(logIn), controllers: [controller({ a: [] })],
  }, { "a?user=ada": [200, 429], "a?user=bob": [200] });

  each("the root's own limit stays ahead of the module's, and counts once", {
    imports: [RateLimitModule.forRoot(ONE)], providers: inRoot(rateLimit(TWO, { name: "first", rollBack: false, onDenied: () => new HttpException("", 418) }), logIn),
    controllers: [controller({ a: [] })],
  }, { "a?user=ada": [200, 429, 418] });

  each("without the module, only decorated routes are limited, and the lower decorator runs first", {
    controllers: [controller({ free: [], below: [LoggedIn(), RateLimit(ONE)], above: [RateLimit(ONE), LoggedIn()] })],
  }, { free: [200, 200], below: [403, 429], above: [403, 403] });

  const late = (options) => [LoggedIn(), RateLimit("sliding 9/day", { key, afterGuards: true, ...options })];
  for (const [title, limit, options] of [["in memory", TWO], ["in a store", TWO, { name, store: "memory://" }], ["with a plan", async () => TWO]]) {
    each(`what a guard rejects counts under the replaced limit, separately, ${title}`, {
      imports: [RateLimitModule.forRoot(limit, options)], controllers: [controller({ a: late(), b: late(), c: [] })],
    }, { "a?user=ada": [200, 200, 200], a: [403, 403, 429], "a?user=bob": [429], "b?user=bob": [200], c: [200, 200, 429] });
  }

  each("rejected requests that are exempt stay free", {
    imports: [RateLimitModule.forRoot(ONE, { skip: ({ query }) => "vip" in query, refundIf: (_, { query }) => "refund" in query })],
    controllers: [controller({
      a: late(), b: late({ skip: () => true }), c: [LoggedIn(), SkipRateLimit()], d: late({ skip: ({ user }) => user.isAdmin }),
    })],
  }, { "a?vip": [403, 403], "a?refund": [403, 403], b: [403, 403], c: [403, 403], d: [403, 429] });

  let nowMs = 0;
  const nextDay = UseGuards({ canActivate: () => (nowMs += 86_400_000) > 0 });
  each("rejected requests are denied only until permits return", {
    imports: [RateLimitModule.forRoot(ONE, { clock: () => nowMs })], controllers: [controller({ a: late(), wait: [nextDay] })],
  }, { a: [403, 429], wait: [200], "a?again": [403, 429] });

  const jobs = concurrency(5);
  each("a concurrency limit replaces no rate limit", {
    imports: [RateLimitModule.forRoot(ONE, { perRoute: true })],
    controllers: [controller({
      a: [RateLimit(jobs)], b: [RateLimit(() => jobs)], c: [RateLimit(jobs, { afterGuards: true })], d: [RateLimit(jobs), SkipRateLimit()],
    })],
  }, { a: [200, 429], b: [200, 429], c: [200, 429], d: [200, 200] });

  each("a concurrency limit with afterGuards leaves the module's limit before the guards", {
    imports: [RateLimitModule.forRoot(ONE)], controllers: [controller({ a: [LoggedIn(), RateLimit(jobs, { afterGuards: true })], b: [] })],
  }, { a: [403, 429], b: [429] });

  for (const afterGuards of [false, true]) {
    each(`a second module's limit applies wherever the first one's does, with afterGuards: ${afterGuards}`, {
      imports: [
        RateLimitModule.forRoot("sliding 9/day", { name: "first" }),
        RateLimitModule.forRoot(ONE, { name: "second", perRoute: true, afterGuards }),
      ],
      controllers: [controller({
        plain: [], jobs: [RateLimit(jobs)], post: [RateLimit(TWO, { methods: ["POST"] })], again: [SkipRateLimit(false)],
        own: [RateLimit(TWO)], plan: [RateLimit(() => TWO)], free: [SkipRateLimit()], late: late(),
      })],
    }, {
      plain: [200, 429], jobs: [200, 429], post: [200, 429], again: [200, 429], own: [200, 200, 429], plan: [200, 200, 429],
      free: [200, 200], "late?user=ada": [200, 200], late: [403, afterGuards ? 403 : 429],
    });
  }

  if (name !== "Fastify") {
    class Passing {
      pass(next) {
        next();
      }
    }
    Next()(Passing.prototype, "pass", 0);
    Reflect.decorate([Get(":any"), SkipRateLimit()], Passing.prototype, "pass", Object.getOwnPropertyDescriptor(Passing.prototype, "pass"));
    each("a route keeps its limit if an exempt handler has passed the request on", {
      imports: [RateLimitModule.forRoot(ONE)],
      controllers: [Reflect.decorate([Controller()], Passing), controller({ a: [], b: [RateLimit(TWO)] })],
    }, { a: [200, 429], b: [200, 200, 429] });
  }

  each("SkipRateLimit honors its argument", {
    imports: [RateLimitModule.forRoot(ONE, { perRoute: true })],
    controllers: [controller({ a: [], b: [SkipRateLimit(false)], c: [SkipRateLimit({ default: false })] }, SkipRateLimit({ default: true }))],
  }, { a: [200, 200], b: [200, 429], c: [200, 429] });

  each("a controller without the module's perRoute warns", {
    imports: [RateLimitModule.forRoot(TWO, { perRoute: true })], controllers: [controller({ a: [], b: [] }, RateLimit(ONE))],
  }, { a: [200], b: [429] }, /^not_inherited: .*perRoute: true or false/);

  each("decorators have enabled from the module", {
    imports: [RateLimitModule.forRootAsync({ useFactory: async () => ({ limit: ONE, enabled: false }) })],
    controllers: [controller({ a: [], b: [RateLimit(ONE)] })],
  }, { a: [200, 200], b: [200, 200] });

  each("decorators have the store from the module", {
    imports: [RateLimitModule.forRoot("1/day", { name: "all", store: (key) => (key.startsWith("Routes.b:") ? 9 : 1), deadlineMs })],
    controllers: [controller({ a: [], b: [RateLimit("5/day")] })],
  }, { a: [200, 200], b: [429] });

  const filter = (...caught) => ({
    provide: APP_FILTER,
    useClass: Reflect.decorate([Catch(...caught)], class {
      catch(_, host) {
        host.switchToHttp().getResponse().status(418).send("slow down");
      }
    }),
  });
  for (const [title, caught, status, ...warnings] of [
    ["for refusals is called", [RateLimitException], 418], ["for other errors is not", [TypeError], 429],
    ["for all errors causes a warning", [], 429, /^bypassed_filter/], ["for HTTP errors causes a warning", [HttpException], 429, /^bypassed_filter/],
  ]) {
    each(`the application's filter ${title}`, {
      imports: [RateLimitModule.forRoot(ONE)], controllers: [controller({ a: [] })], providers: [filter(...caught)],
    }, { a: [200, status, status] }, ...warnings);
  }
}

test("wrong options of decorators are errors at start, and calls without HTTP warn", async () => {
  assert.throws(() => RateLimit({ default: { limit: 3, ttl: 5 } }), /"default" is a throttler. Write @RateLimit/);
  for (const given of [[3, 60], [{ limit: 3, ttl: 5 }], [[{ limit: 3, ttl: 5 }]]]) assert.throws(() => RateLimit(...given));
  for (const skip of [{ short: true }, { default: true, long: false }, {}, null, "false"]) {
    assert.throws(() => SkipRateLimit(skip), { field: "skip" });
  }
  assert.throws(() => RateLimit(ONE, { ttl: 5 }), /unknown option ttl/);
  assert.throws(() => RateLimit(ONE, { name: "a", store: "nowhere" }), { field: "store" });
  assert.throws(() => rateLimit(ONE, { afterGuards: true }), /Write @RateLimit/);
  assert.equal(await rateLimit(ONE).canActivate({ getType: () => "graphql" }), true);
  expectWarnings(/^not_attached: .*graphql/);
});

test("Nest on Express: the application can keep a body in request.raw", async (context) => {
  const metadata = { imports: [RateLimitModule.forRoot(ONE)], controllers: [controller({ a: [] })] };
  const nest = await NestFactory.create(Reflect.decorate([Module(metadata)], class {}), { logger: false });
  nest.use((request, _, next) => {
    request.raw = "signed";
    next();
  });
  await nest.init();
  assert.deepEqual(await statuses(await served(context, nest.getHttpServer()), "/a", 2), [200, 429]);
});

test("the module works from CommonJS, although Nest has only ES modules", async (context) => {
  const required = createRequire(import.meta.url)("ratelimit-rs/nest");
  const metadata = { imports: [required.RateLimitModule.forRoot(ONE)], controllers: [controller({ a: [] })] };
  const nest = await NestFactory.create(Reflect.decorate([Module(metadata)], class {}), { logger: false });
  await nest.init();
  assert.deepEqual(await statuses(await served(context, nest.getHttpServer()), "/a", 2), [200, 429]);
});
