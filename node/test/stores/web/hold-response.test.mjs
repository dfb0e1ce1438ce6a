// With a lockout, a response does not reach the client before its refund has reached the store.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { connect } from "node:http2";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import compression from "compression";
import express from "express";
import session from "express-session";
import Fastify from "fastify";
import { redisThrough, shared } from "ratelimit-rs";
import { rateLimit } from "ratelimit-rs/express";
import { rateLimit as plugin } from "ratelimit-rs/fastify";
import { createClient } from "redis";
import { startRedis } from "../../support/redis.mjs";
import { frameworks, served, start, statuses } from "../../support/servers.mjs";

const redis = await startRedis();
const client = await createClient({ url: redis.url }).connect();
after(() => {
  client.destroy();
  redis.server.kill();
});

const FIVE = "sliding 5/day";
const LARGE = "x".repeat(200_000);
const key = () => "ada";
const refundIf = (status) => status === 200;
const store = redisThrough((command) => sleep(20).then(() => client.sendCommand(command)));
let logins = 0;

/** Returns the options of a limit whose store is slow, and what another process sees of its counter. */
function slowLogin(more) {
  const common = { name: `login-${logins++}`, lockoutMs: 60_000, deadlineMs: 60_000 };
  const other = shared(FIVE, { ...common, store: redis.url });
  return { options: { ...common, store, key, ...more }, remaining: () => other.remaining("ada") };
}

for (const name of Object.keys(frameworks).filter((name) => !["Hono", "fetch"].includes(name))) {
  test(`${name}: the response waits for every kind of refund`, async (context) => {
    const routes = [
      ["/status", { refundIf }],
      ["/async", { refundIf: () => sleep(5, true) }],
      ["/stream", { refundIf }, () => ({ body: () => [LARGE, LARGE] })],
      ["/refund", {}, (_, request, [limit]) => void limit.refund(request)],
      ["/settle", {}, (_, request, [limit]) => void limit.settle(request, 0)],
      ["/reset", {}, (_, request, [limit]) => void limit.reset(request)],
      ["/rollback", {}, undefined, ["0/day", { key }]],
    ].map(([path, more, answer, ...inner]) => {
      const { options, remaining } = slowLogin(more);
      return { path, limits: [[FIVE, options], ...inner], answer, remaining };
    });
    const { port } = await start(context, name, () => routes);
    for (const { path, remaining } of routes) {
      const response = await fetch(`http://127.0.0.1:${port}${path}`);
      assert.equal(await remaining(), 5, path);
      const body = await response.text();
      if (path === "/rollback") assert.equal(response.status, 429);
      else assert.equal(body, path === "/stream" ? LARGE + LARGE : "hello");
    }
  });
}

for (const order of ["before", "after"]) {
  test(`compression and sessions work ${order} the limit`, async (context) => {
    const { options, remaining } = slowLogin({ refundIf });
    const sessions = session({ secret: "test", resave: false, saveUninitialized: true });
    const all = [compression(), sessions, rateLimit(FIVE, options)];
    const app = express().use(order === "before" ? all : all.toReversed(), (_, response) => response.send(LARGE));
    const response = await fetch(`http://127.0.0.1:${(await served(context, createServer(app))).port}`);
    assert.equal(await remaining(), 5);
    assert.ok(response.headers.has("set-cookie") && response.headers.has("content-encoding"));
    assert.equal(await response.text(), LARGE);
  });
}

test("a handler can refund or throw right after it has responded", async (context) => {
  const { options, remaining } = slowLogin();
  const limit = rateLimit(FIVE, options);
  const routes = express().set("env", "test");
  routes.use(limit, (request, response) => {
    response.end("hello");
    limit.refund(request);
    if (request.path === "/throws") throw new Error("late");
  });
  const app = await served(context, createServer(routes));
  await app.ask("/", { headers: [["connection", "close"]] });
  assert.equal(await remaining(), 5);
  assert.equal((await app.ask("/throws")).body, "hello");
});

test("a refund that hangs holds the response until the deadline, and only with an enforced lockout", async (context) => {
  const hanging = { name: "hanging", store: "memory://", deadlineMs: 3_600_000, refundIf: () => new Promise(() => {}) };
  for (const more of [{ lockoutMs: 1000, deadlineMs: 10 }, {}, { lockoutMs: 1000, dryRun: true }]) {
    const app = await start(context, "Express 5", () => [{ path: "/", limits: [["9/day", { ...hanging, ...more }]] }]);
    assert.deepEqual(await statuses(app, "/", 2), [200, 200]);
  }
});

test("in HTTP/2 the body waits", async (context) => {
  const { options, remaining } = slowLogin({ refundIf });
  const app = await Fastify({ http2: true }).register(plugin, { limit: FIVE, ...options });
  const connection = connect(await app.get("/", async () => "hello").listen({ host: "127.0.0.1", port: 0 }));
  context.after(() => Promise.all([once(connection, "close"), connection.close(), app.close()]));
  assert.equal(await text(connection.request()), "hello");
  assert.equal(await remaining(), 5);
});
