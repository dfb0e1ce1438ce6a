// What the table in tests/web cannot say about preflights, such as HTTP/2, where a body needs no header.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:http2";
import { test } from "node:test";
import { getRequestListener } from "@hono/node-server";
import Fastify from "fastify";
import { Hono } from "hono";
import Koa from "koa";
import { Limiter, shared, swapStore } from "ratelimit-rs";
import * as standard from "ratelimit-rs/fetch";
import { table } from "../../support/swap-table.mjs";
import { deadlineMs } from "../../support/time.mjs";
import "../../support/web-warnings.mjs";

const CLOSED = { limit: "0/day", key: () => "ada" };
const PREFLIGHT = { ":method": "OPTIONS", origin: "http://shop.test", "access-control-request-method": "POST" };

const SERVERS = {
  express(rateLimit) {
    const limit = rateLimit(CLOSED);
    return createServer((request, response) => limit(request, response, () => response.end()));
  },
  async fastify(rateLimit) {
    const app = await Fastify({ http2: true }).register(rateLimit, CLOSED);
    await app.all("/", async () => "").ready();
    return app.server;
  },
  koa(rateLimit) {
    const app = new Koa().use(rateLimit(CLOSED)).use((context) => {
      context.body = "hello";
    });
    return createServer(app.callback());
  },
  hono: (rateLimit) => createServer(getRequestListener(new Hono().use(rateLimit(CLOSED), () => new Response()).fetch)),
  fetch: (rateLimit) => createServer(getRequestListener(rateLimit(CLOSED)(() => new Response()))),
};

for (const [name, serve] of Object.entries(SERVERS)) {
  test(`${name}: a request in HTTP/2 is a preflight only without a body or credentials`, async (context) => {
    const server = await serve((await import(`ratelimit-rs/${name}`)).rateLimit);
    await once(server.listen(0, "127.0.0.1"), "listening");
    const session = connect(`http://127.0.0.1:${server.address().port}`);
    context.after(() => {
      session.destroy();
      server.close();
    });
    for (const [headers, body, expected] of [
      [{}, undefined, 200],
      [{ "content-length": "0" }, "", 200],
      [{}, "password=1", 429],
      [{ cookie: "session=1" }, undefined, 429],
      [{ authorization: "Basic YTpi" }, undefined, 429],
    ]) {
      const stream = session.request({ ...PREFLIGHT, ...headers }, { endStream: body === undefined });
      const [response] = await once(stream.end(body).resume(), "response");
      assert.equal(response[":status"], expected, JSON.stringify([headers, body]));
    }
  });
}

const HOURLY = "sliding 2/hour";
const LOCKOUT = { lockoutMs: 86_400_000 };
const inStore = (functions) => ({ ...LOCKOUT, name: "api", store: swapStore(functions), deadlineMs });

function closed(limiter) {
  limiter.close();
  return limiter;
}

function down() {
  throw new Error("this test has no database");
}

for (const [kind, makeLimit] of Object.entries({
  "a closed limiter": () => closed(new Limiter(HOURLY, LOCKOUT)),
  "a swap store": () => shared(HOURLY, inStore(table().functions)),
  "a failed store that a plan creates for each request": () => () => ({
    limit: HOURLY,
    ...inStore({ load: down, swap: down }),
    onStoreError: "local",
  }),
})) {
  test(`a burst of preflights starts no lockout in ${kind}`, async () => {
    const handler = standard.rateLimit(makeLimit(), { key: () => "ada" })(() => new Response());
    const { ":method": method, ...headers } = PREFLIGHT;
    const send = () => handler(new Request("http://site/", { method, headers }));
    const responses = [...(await Promise.all([send(), send(), send(), send()])), await send()];
    const waits = responses.map((response) => response.headers.get("retry-after")).filter(Boolean);
    assert.equal(waits.length, 3);
    assert.ok(Math.max(...waits) <= 3600, String(waits));
  });
}
