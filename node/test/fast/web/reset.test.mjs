// What a login form needs: the option `methods`, and `reset` in the handler.
import assert from "node:assert/strict";
import { test } from "node:test";
import Fastify from "fastify";
import { Limiter, redisThrough } from "ratelimit-rs";
import { rateLimit as plugin, reset } from "ratelimit-rs/fastify";
import { disableLimits, rateLimit } from "ratelimit-rs/fetch";
import { frameworks, start, statuses } from "../../support/servers.mjs";
import { deadlineMs } from "../../support/time.mjs";
import { expectWarnings, warnings } from "../../support/web-warnings.mjs";

const FIVE = "sliding 5/day";
const POST = { method: "POST", json: {} };
const key = () => "ada";
const run = (limit, handler) =>
  limit(async (request) => (await handler(request)) ?? new Response())(new Request("http://site/"));

for (const name of Object.keys(frameworks)) {
  test(`${name}: methods selects requests, and reset forgets their key`, async (context) => {
    const answer = (url, request, [limit]) => (url.endsWith("?right") ? limit.reset(request) : undefined);
    const app = await start(context, name, () => [
      { path: "/login", limits: [["sliding 2/day", { key, methods: ["post"] }]], answer },
      { path: "/page", limits: [["sliding 1/day", { key, methods: ["GET"] }]] },
    ]);
    for (const path of ["/login", "/login?right"]) await app.ask(path, POST);
    assert.deepEqual(await statuses(app, "/login", 3, POST), [200, 200, 429]);
    const { status, headers } = await app.ask("/login?right");
    assert.deepEqual([status, headers.ratelimit], [200, undefined]);
    assert.deepEqual(await statuses(app, "/login", 1, POST), [429]);
    assert.deepEqual(await statuses(app, "/page", 2, { method: "HEAD" }), [200, 429]);
  });
}

test("another method calls no callback", async () => {
  const { fail } = assert;
  const limit = rateLimit(fail, { methods: ["HEAD"], key: fail, skip: fail, cost: fail, refundIf: fail });
  assert.equal((await run(limit, limit.reset)).status, 200);
});

test("methods must be a list of tokens", () => {
  for (const methods of ["POST", [], ["GET,POST"], [""], ["*"], ["ALL"], ["POST\n"], [1], null]) {
    const message = `methods is ${JSON.stringify(methods)}, must be a list of HTTP methods, such as ["POST"]`;
    assert.throws(() => rateLimit(FIVE, { key, methods }), { message });
  }
});

for (const [title, options, before, after] of [
  ["at a cost of 0", { cost: () => 0 }],
  ["after a refund", {}, (limit, request) => limit.refund(request)],
  ["after settle", {}, (limit, request) => limit.settle(request, 3)],
  ["before a refund", {}, undefined, (limit, request) => limit.refund(request)],
  ["before settle", {}, undefined, (limit, request) => limit.settle(request, 3)],
  ["before refundIf", { refundIf: () => true }],
  ["before a rollback", {}, undefined, (_, request) => rateLimit("0/day", { key })(assert.fail)(request)],
]) {
  test(`reset ${title} lifts a plan's block, and leaves later requests charged`, async () => {
    const limiter = new Limiter(FIVE, { clock: () => 0 });
    const limit = rateLimit(() => limiter, { key, ...options });
    await run(limit, async (request) => {
      await before?.(limit, request);
      limiter.block("ada", { ms: 1000 });
      await limit.reset(request);
      limiter.check("ada");
      return after?.(limit, request);
    });
    assert.equal(limiter.remaining("ada"), 4);
  });
}

test("reset by name forgets only the request's route", async () => {
  const app = await Fastify().register(plugin, { limit: "sliding 1/day", name: "site", perRoute: true });
  app.get("/a", async () => "").get("/b", { config: { rateLimit: FIVE } }, (request) => reset(request, "site"));
  const found = [];
  for (const path of ["/a", "/b", "/b", "/a"]) found.push((await app.inject(path)).statusCode);
  assert.deepEqual(found, [200, 200, 200, 429]);
});

test("a reset that fails only warns", async () => {
  const down = () => Promise.reject(new Error("down"));
  const failing = (reset) => Object.assign(new Limiter(FIVE), { reset });
  for (const [given, store, expected] of [
    ["5/day", () => 1, /^ignored_option: reset/],
    [FIVE, redisThrough(down), /reset may have done nothing/],
    [failing(down), undefined, /^reset_failed: .*down/],
    [failing(assert.fail), undefined, /^reset_failed/],
  ]) {
    const limit = rateLimit(given, { key, name: "login", store, deadlineMs });
    assert.equal((await run(limit, limit.reset)).status, 200);
    assert.match(warnings.splice(0).at(-1).message, expected);
  }
});

test("reset warns once on a route without the limit, but not where the limit is skipped or off", async () => {
  const skip = () => true;
  for (const [given, options] of [[FIVE, { skip }], [() => FIVE, { skip }], [() => null], [FIVE, { enabled: false }]]) {
    const limit = rateLimit(given, { key, ...options });
    await run(limit, limit.reset);
  }
  const login = rateLimit(FIVE, { key });
  const enable = disableLimits();
  await run(login, login.reset).finally(enable);
  expectWarnings();
  const other = rateLimit(FIVE, { key });
  await run(other, login.reset);
  await run(other, login.reset);
  expectWarnings(/^not_attached: reset.*limiter.reset\(key\)/);
});

test("reset by name warns on a route without limits, and its advice works", async () => {
  const limit = new Limiter("sliding 1/day");
  const app = await Fastify().register(plugin);
  app.post("/login", { config: { rateLimit: { limit, key, name: "login", perRoute: true } } }, async () => "");
  app.get("/unlock", (request) => reset(request, "login"));
  const logIn = async () => (await app.inject({ method: "POST", url: "/login" })).statusCode;
  await logIn();
  await app.inject("/unlock");
  expectWarnings(/limiter.reset\(\["POST \/login", key\]\)/);
  assert.equal(await logIn(), 429);
  limit.reset(["POST /login", "ada"]);
  assert.equal(await logIn(), 200);
});
