// Runs each row of the migration guide's table for @fastify/rate-limit, with that plugin and with ours.
// A cell that starts with options is evaluated as the page has it.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import oldPlugin, { fastifyRateLimit, normalizeIP } from "@fastify/rate-limit";
import Fastify from "fastify";
import { Redis } from "ioredis";
import { Limiter, ManualClock } from "ratelimit-rs";
import ourPlugin, { byIp, decisions, rateLimit } from "ratelimit-rs/fastify";
import { readManual } from "../../support/manual.mjs";
import { startRedis } from "../../support/redis.mjs";
import { deadlineMs } from "../../support/time.mjs";
import { warnings } from "../../support/web-warnings.mjs";

const section = readManual("docs/guides/migrating-javascript.md", "Coming from the Fastify plugin");
const rows = section.rows().map(([theirs, ours]) => ({ theirs, ours }));

// The page for all migrations has the options for store failures and preflights.
const failures = readManual("docs/guides/migrating.md", "When the store fails");
const whenFailing = failures.codeInRow("@fastify/rate-limit");
const whenSkipping = failures.codeInRow("skipOnError: true");
assert.equal(readManual("docs/guides/migrating.md").inline("count_preflight"), "count_preflight");
const [introduction] = readManual("docs/guides/migrating-javascript.md").sections();
const commonRows = [
  { theirs: "`skipOnError: false`", ours: `\`onStoreError: ${whenFailing}\`` },
  { theirs: "`skipOnError: true`", ours: `\`onStoreError: ${whenSkipping}\`` },
  { theirs: "counting CORS preflights", ours: "`countPreflight: true`" },
  { theirs: "counting requests that a later limit denies", ours: `\`${introduction.inline("rollBack")}\`` },
];
// packaging/pages.test.mjs compiles the types.
const ownRows = rows.filter(({ theirs }) => !theirs.startsWith("the types") && theirs !== "`skipOnError`");
const untested = new Set([...ownRows, ...commonRows]);

const { url, server } = await startRedis();
const client = new Redis(url);
after(() => {
  client.disconnect();
  server.kill("SIGKILL");
});

let count = 0;
const increment = () => ++count;
const storeOf = (incr) =>
  class {
    incr = incr;
  };
const OwnStore = storeOf((_, done) => done(null, { current: increment(), ttl: 1000 }));
const AsyncFunction = (async () => {}).constructor;

function evaluate(code, more = {}) {
  const names = { Fastify, rateLimit, decisions, byIp, normalizeIP, url, client, OwnStore, increment, ...more };
  return new AsyncFunction(...Object.keys(names), code.replace(/^import .*/gm, ""))(...Object.values(names));
}

const example = (heading) => section.section(heading).block();
const TWO = { max: 2, timeWindow: "366 days" };
const LIMITED = [200, 200, 429];
const hello = async () => "hello";
const from = (...addresses) => addresses.map((remoteAddress) => ({ remoteAddress }));

async function responses(app, requests = [{}, {}, {}]) {
  const found = [];
  for (const request of requests) found.push(await app.inject({ url: "/", ...request }));
  return found;
}

const statuses = async (...given) => (await responses(...given)).map(({ statusCode }) => statusCode);
const headerNames = ({ headers }) => Object.keys(headers).filter((name) => /ratelimit|retry/.test(name));

/** Tests the row that has these words, once for each plugin. `start` creates an application with the row's options. */
function row(words, check) {
  const found = [...untested].find(({ theirs }) => theirs.includes(words));
  untested.delete(found);
  for (const isOurs of [false, true]) {
    test(`${words}: ${isOurs ? "after" : "before"}`, async () => {
      const [, code = ""] = /^\[?`(\w+: .*?)`/.exec(isOurs ? found.ours : found.theirs) ?? [];
      const options = await evaluate(`return { ${code} }`);
      async function start(more = {}, base = TWO) {
        const all = { ...base, ...options, ...more };
        const app = await Fastify().register(isOurs ? ourPlugin : oldPlugin, all.store ? { ...all, deadlineMs } : all);
        return app.all("/", hello);
      }
      await check({ start, isOurs, options });
      assert.doesNotMatch(JSON.stringify(warnings), /ignored_option|missing_limit|wrong_/);
    });
  }
}

row("fastifyRateLimit", ({ isOurs }) => assert.ok(isOurs ? rateLimit === ourPlugin : fastifyRateLimit === oldPlugin));

row("timeWindow", async ({ start }) => assert.deepEqual(await statuses(await start()), LIMITED));

row("no `max`", async ({ start, isOurs }) => {
  const [{ headers }] = await responses(await start({}, {}));
  if (isOurs) assert.match(headers["ratelimit-policy"], /q=1000;w=60$/);
  else assert.deepEqual([headers["x-ratelimit-limit"], headers["x-ratelimit-reset"]], ["1000", "60"]);
});

const NETWORKS = from("2001:db8:0:1::1", "2001:db8:0:2::1", "2001:db8:0:3::1", "2001:db8:0:100::1");

row("global", async ({ start }) => {
  assert.deepEqual(await statuses(await start({ global: false })), [200, 200, 200]);
  assert.deepEqual(await statuses(await start({ ipv6Subnet: 56 }), NETWORKS), [...LIMITED, 200]);
  const byBody = await start({ hook: "preHandler", keyGenerator: ({ body }) => body.user });
  const posts = ["ada", "ada", "ada", "bob"].map((user) => ({ method: "POST", payload: { user } }));
  assert.deepEqual(await statuses(byBody, posts), [...LIMITED, 200]);
});

row("normalizeIP", async ({ start }) => assert.deepEqual(await statuses(await start(), NETWORKS), [...LIMITED, 200]));

row("allowList", async ({ start }) => {
  assert.deepEqual(await statuses(await start({ max: 0 }), from("192.0.2.1", "192.0.2.2")), [200, 429]);
});

row("nameSpace", async ({ start }) => {
  await client.flushall();
  assert.deepEqual(await statuses(await start()), LIMITED);
  assert.deepEqual(await statuses(await start(), [{}]), [429]);
  assert.match((await client.keys("*127.0.0.1*")).join(), /shop/);
});

row("OwnStore", async ({ start }) => {
  count = 1;
  assert.deepEqual(await statuses(await start()), [200, 429, 429]);
});

function brokenStore(isOurs) {
  const error = new Error("the store is down");
  return { store: isOurs ? () => Promise.reject(error) : storeOf((_, done) => done(error)) };
}

row("skipOnError: false", async ({ start, isOurs }) => {
  assert.deepEqual(await statuses(await start(brokenStore(isOurs)), [{}]), [isOurs ? 429 : 500]);
});

row("skipOnError: true", async ({ start, isOurs }) => {
  assert.deepEqual(await statuses(await start(brokenStore(isOurs))), [200, 200, 200]);
  const byDefault = await start({ ...brokenStore(isOurs), skipOnError: undefined, onStoreError: undefined });
  assert.deepEqual(await statuses(byDefault, [{}]), [isOurs ? 200 : 500]);
});

row("errorResponseBuilder", async ({ start }) => {
  const [, , denial] = await responses(await start());
  assert.deepEqual([denial.statusCode, denial.json()], [429, { statusCode: 429 }]);
});

row("default body", async ({ start }) => {
  const [, , denial] = await responses(await start());
  assert.deepEqual(Object.keys(denial.json()), ["statusCode", "error", "message"]);
});

row("error handler", async ({ start }) => {
  const app = (await start()).setErrorHandler((error) => `handled ${error.statusCode}`);
  await responses(app.get("/later", hello));
  assert.equal((await app.inject("/later")).body, "handled 429");
});

row("continueExceeding", async ({ start, isOurs }) => {
  const waitsOf = async (app) => (await responses(app)).map(({ headers }) => headers["retry-after"]);
  if (!isOurs) {
    const hourly = { max: 1, timeWindow: "1 hour" };
    assert.deepEqual(await statuses(await start({ ...hourly, ban: 1 })), [200, 429, 403]);
    assert.deepEqual(await waitsOf(await start({ ...hourly, continueExceeding: true })), [undefined, "3600", "3600"]);
    assert.deepEqual(await waitsOf(await start({ ...hourly, exponentialBackoff: true })), [undefined, "3600", "7200"]);
    return;
  }
  const clock = new ManualClock();
  const app = await start({ max: 1, timeWindow: "1 minute", clock });
  assert.deepEqual(await statuses(app), [200, 429, 429]);
  clock.advance(100_000);
  assert.deepEqual(await waitsOf(app), ["500", "500", "500"]);
});

/** Checks the three headers with this prefix, in the responses of an application whose limit is two an hour. */
async function assertCountHeaders(app, prefix) {
  const [first, , denial] = (await responses(app)).map(({ headers }) =>
    ["limit", "remaining", "reset"].map((name) => Number(headers[`${prefix}-${name}`])),
  );
  assert.deepEqual(first, [2, 1, 3600]);
  assert.deepEqual(denial.slice(0, 2), [2, 0]);
}

const twoAnHour = (isOurs) => (isOurs ? { max: "sliding 2/hour" } : { timeWindow: "1 hour" });

row("default headers", async ({ start, isOurs }) => assertCountHeaders(await start(twoAnHour(isOurs)), "x-ratelimit"));

row("addHeaders", async ({ start, isOurs }) => {
  const off = { "x-ratelimit-limit": false, "x-ratelimit-remaining": false, "x-ratelimit-reset": false };
  const app = await start(isOurs ? {} : { addHeaders: off, addHeadersOnExceeding: off });
  assert.deepEqual((await responses(app)).map(headerNames), [[], [], ["retry-after"]]);
});

row("enableDraftSpec", async ({ start, isOurs }) => {
  for (const bans of [false, true]) {
    let logged;
    const warn = (line) => {
      logged = line;
    };
    const theirs = {
      enableDraftSpec: true,
      onExceeding: () => warn("allowed"),
      onExceeded: () => warn("denied"),
      onBanReach: () => warn("locked out"),
      ...(bans && { ban: 0 }),
    };
    const app = await start({ ...twoAnHour(isOurs), ...(isOurs ? bans && { lockoutMs: 7_200_000 } : theirs) });
    app.addHook("onRequest", async (request) => {
      request.log = { ...request.log, warn };
    });
    if (isOurs) await evaluate(example("Read the decision in a hook"), { app });
    await assertCountHeaders(app, "ratelimit");
    assert.equal(logged, bans ? "locked out" : "denied");
  }
});

row("groupId", async ({ start, isOurs, options }) => {
  const app = await start({ name: undefined });
  const paths = ["/send", "/resend", "/call"];
  for (const path of paths) app.get(path, { config: { rateLimit: isOurs ? options : { groupId: "otp" } } }, hello);
  const requests = paths.map((url) => ({ url }));
  // The other plugin documents a shared counter, but its stores keep one for each route.
  assert.deepEqual(await statuses(app, requests), isOurs ? LIMITED : [200, 200, 200]);
});

row("preflights", async ({ start }) => {
  const headers = { origin: "http://shop.test", "access-control-request-method": "GET" };
  assert.deepEqual(await statuses(await start(), Array(3).fill({ method: "OPTIONS", headers })), LIMITED);
});

row("a later limit", async ({ start, isOurs }) => {
  const app = await start();
  await app.register(async (scope) => {
    await scope.register(isOurs ? ourPlugin : oldPlugin, { max: 0 });
    scope.get("/closed", hello);
  });
  assert.deepEqual(await statuses(app, [{ url: "/closed" }, {}, {}]), [429, 200, 429]);
});

row("cache", async ({ start, isOurs, options }) => {
  const app = await start({ max: 1, [Object.keys(options)[0]]: 1 });
  const found = await statuses(app, from("192.0.2.1", "192.0.2.2", "192.0.2.1"));
  assert.deepEqual(found, isOurs ? [200, 429, 429] : [200, 200, 200]);
});

row("app.rateLimit()", async ({ start, isOurs }) => {
  const app = await start(isOurs ? { clock: () => 0 } : {});
  assert.equal(app.hasDecorator("rateLimit"), !isOurs);
  if (isOurs) await evaluate(example("Limit unknown paths"), { app });
  else app.setNotFoundHandler({ preHandler: app.rateLimit({ max: 3 }) }, (_, reply) => reply.code(404).send());
  const requests = ["/a", "/b", "/c", "/d", "/"].map((url) => ({ url }));
  assert.deepEqual(await statuses(app, requests), [404, 404, 404, 429, 200]);
});

row("createRateLimit", async ({ start, isOurs }) => {
  const app = await start();
  const limiter = new Limiter("sliding 1/day");
  async function ours({ ip }) {
    const decision = limiter.check(ip);
    const before = limiter.peek(ip);
    limiter.refund(ip, decision);
    return [decision, before, limiter.peek(ip)].map(({ allowed }) => allowed);
  }
  async function theirs(request) {
    const call = app.createRateLimit({ max: 1 });
    const result = await call(request);
    const before = await call(request, { increment: false });
    await call(request, { refund: true });
    return [result, before, await call(request, { increment: false })].map(({ isExceeded }) => !isExceeded);
  }
  assert.deepEqual((await app.get("/own", isOurs ? ours : theirs).inject("/own")).json(), [true, false, true]);
});

test("the example chooses the window for each request", async () => {
  const app = await evaluate(`${example("Choose the window for each request")} return notes;`);
  const paths = ["/login", "/logout", "/notes"];
  for (const path of paths) app.get(path, hello);
  const policies = [];
  for (const path of paths) policies.push((await app.inject(path)).headers["ratelimit-policy"]);
  assert.deepEqual(policies, ['"default";q=4;w=900', undefined, '"default";q=100;w=60']);
  assert.deepEqual(await statuses(app, Array(4).fill({ url: "/login" })), [200, ...LIMITED]);
});

test("every row has a test", () => assert.deepEqual([...untested], []));

test("every option, decorator and export in the other plugin's declarations has a row", () => {
  const declarations = readFileSync(new URL("types/index.d.ts", import.meta.resolve("@fastify/rate-limit")), "utf8");
  const bodies = declarations.match(/interface (\w+Options|FastifyInstance)\b[^{]*\{\n.*?^ {2}\}/gms).join("\n");
  const names = [...bodies.match(/(?<=^ {4})\w+/gm), ...declarations.match(/(?<=export (const|function) )\w+/g)];
  assert.ok(names.length >= 27, names.join());
  const listed = new Set(rows.flatMap(({ theirs }) => theirs.match(/\w+/g)));
  for (const name of names) assert.ok(listed.has(name), name);
});
