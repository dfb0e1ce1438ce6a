// What only Fastify has: the plugin, its scopes and its hooks.
import otherPlugin from "@fastify/rate-limit";
import Fastify from "fastify";
import assert from "node:assert/strict";
import { test } from "node:test";
import { Limiter } from "ratelimit-rs";
import { rateLimit } from "ratelimit-rs/fastify";
import { expectWarnings } from "../../support/web-warnings.mjs";

const ONE = "sliding 1/day";
const hello = async () => "hello";
const limited = (rateLimit, more) => ({ config: { rateLimit }, ...more });

async function statuses(app, ...requests) {
  const found = [];
  for (const request of requests) found.push((await app.inject(request)).statusCode);
  return found;
}

for (const isAwaited of [true, false]) {
  const each = (title, options, run) => test(`${isAwaited ? "with" : "without"} await: ${title}`, async () => {
    const app = Fastify();
    const registered = app.register(rateLimit, options);
    if (isAwaited) await registered;
    await run(app);
    expectWarnings();
  });

  each("a route has a limit of its own beside the plugin's, or no limit at all", { limit: "sliding 4/day" }, async (app) => {
    app.get("/own", limited(ONE), hello).get("/other", limited(ONE), hello).get("/health", limited(false), hello).get("/", hello);
    app.register(async (scope) => void scope.get("/", limited({ limit: new Limiter(ONE) }), hello), { prefix: "/in" });
    assert.deepEqual(await statuses(app, { method: "HEAD", url: "/own" }, "/own", "/other"), [200, 429, 200]);
    assert.deepEqual(await statuses(app, "/in", "/in/", { method: "HEAD", url: "/in/" }), [200, 429, 429]);
    assert.deepEqual(await statuses(app, "/", "/", "/health"), [200, 429, 200]);
  });

  each("a key can come from the route's own login", {}, async (app) => {
    const onRequest = async (request) => void (request.user = request.query.user);
    app.get("/", limited({ limit: ONE, key: ({ user }) => user }, { onRequest }), hello);
    assert.deepEqual(await statuses(app, "/?user=a", "/?user=a", "/?user=b"), [200, 429, 200]);
  });

  for (const hook of ["preParsing", "preValidation", "preHandler"]) {
    each(`routes have the hook ${hook} from the plugin`, { hook }, async (app) => {
      app.post("/", limited({ limit: ONE, key: ({ body }) => body?.email ?? "unread" }), hello);
      const requests = ["a", "a", "b"].map((email) => ({ method: "POST", url: "/", payload: { email } }));
      assert.deepEqual(await statuses(app, ...requests), [200, 429, hook === "preParsing" ? 429 : 200]);
      if (!isAwaited) expectWarnings(/^not_attached: .*await/);
    });
  }

  const asked = [];
  each("routes have the store from the plugin, under their own names", { store: (key) => asked.push(key) }, async (app) => {
    app.get("/a", limited("1/day"), hello).get("/b", limited({ limit: "1/day", name: "b" }), hello);
    assert.deepEqual(await statuses(app, "/a", "/b"), [200, 429]);
    assert.deepEqual(asked.map(decodeURIComponent), ["GET /a:127.0.0.1", "b:127.0.0.1"]);
  });

  each("perRoute counts by pattern", { limit: ONE, perRoute: true }, async (app) => {
    app.get("/users/:id", hello).get("/", hello).post("/", hello);
    const requests = ["/users/1", "/users/2", "/", { method: "HEAD", url: "/" }, { method: "POST", url: "/" }, "/x", "/y"];
    assert.deepEqual(await statuses(app, ...requests), [200, 429, 200, 429, 200, 404, 429]);
  });

  each("enabled without a limit is about all routes", { enabled: false }, async (app) => {
    assert.deepEqual(await statuses(app.get("/", limited(ONE), hello), "/", "/"), [200, 200]);
  });

  each("the limit alone can be the plugin's options", ONE, async (app) => {
    assert.deepEqual(await statuses(app.get("/", hello), "/", "/"), [200, 429]);
  });

  each("max and timeWindow limit a route", {}, async (app) => {
    const windows = [[1, 5000, 5], [1, "5000", 5], [1, "1 minute", 60], [1, "2m", 120], [async () => 1, "1.5 Hours", 5400]];
    windows.forEach(([max, timeWindow], index) => app.get(`/${index}`, limited({ max, timeWindow, clock: () => 0 }), hello));
    for (const [index, [, , seconds]] of windows.entries()) {
      assert.equal((await app.inject(`/${index}`)).headers["ratelimit-policy"], `"default";q=1;w=${seconds}`);
      assert.deepEqual(await statuses(app, `/${index}`), [429]);
    }
  });

  each("options without a limit warn", { max: 1, timeWindow: "1 hour" }, async (app) => {
    await app.ready();
    expectWarnings(/^missing_limit: .*max, timeWindow. Write limit/);
  });

  each("a wrong option of a route is an error or a warning", {}, async (app) => {
    const add = () => app.get("/", limited({ limit: ONE, hook: "onSend" }), hello);
    if (isAwaited) return assert.throws(add, /hook is "onSend"/);
    await statuses(add(), "/", "/");
    expectWarnings(/^not_attached: .*hook is "onSend"/);
  });
}

test("a wrong option rejects register", async () => {
  await assert.rejects(async () => await Fastify().register(rateLimit, { limit: ONE, nmae: "a" }), /unknown option nmae/);
  assert.throws(() => rateLimit(ONE), /Write await app.register/);
});

test("a limit in the wrong place, a key from the unread body and trust in every proxy warn", async () => {
  const app = Fastify({ trustProxy: true });
  await app.register(rateLimit, { limit: "9/day" });
  app.get("/a", { rateLimit: ONE }, hello).get("/b", { config: { ratelimit: ONE } }, hello);
  expectWarnings(/^not_attached: the limit of GET \/a/, /^not_attached: the limit of GET \/b/);
  app.post("/", limited({ limit: ONE, key: ({ body }) => body?.email }), hello);
  await app.inject({ method: "POST", url: "/", payload: { email: "a" } });
  expectWarnings(/^spoofable_address/, /^missing_key: .*hook: "preHandler"/);
});

test("max and timeWindow are left to @fastify/rate-limit, only in its scope", async () => {
  const app = await Fastify().register(rateLimit);
  const options = () => limited({ max: 1, timeWindow: "1 day" });
  await app.register(async (scope) => {
    await scope.register(otherPlugin, { global: false });
    scope.get("/theirs", options(), hello);
  });
  app.get("/ours", options(), hello);
  assert.equal((await app.inject("/theirs")).headers.ratelimit, undefined);
  assert.deepEqual(await statuses(app, "/theirs"), [429]);
  assert.match((await app.inject("/ours")).headers.ratelimit, /a=0/);
  expectWarnings();
});

test("a wrong max or timeWindow is an error that names it", async () => {
  const app = await Fastify().register(rateLimit);
  for (const timeWindow of [undefined, 0, "soon", "1 moon", () => 1]) {
    assert.throws(() => app.get("/", limited({ max: 1, timeWindow }), hello), /timeWindow is .*"1 minute"/);
  }
  for (const max of [undefined, -1, (_request, _key) => 1]) {
    assert.throws(() => app.get("/", limited({ max, timeWindow: 1000 }), hello), /max is /);
  }
});
