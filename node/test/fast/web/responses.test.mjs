// Responses and errors that an application reuses, and errors that onDenied throws.
import { createAdaptorServer } from "@hono/node-server";
import { Hono } from "hono";
import assert from "node:assert/strict";
import { test } from "node:test";
import { Limiter, ManualClock } from "ratelimit-rs";
import { rateLimit } from "ratelimit-rs/fetch";
import { rateLimit as onHono } from "ratelimit-rs/hono";
import { rateLimit as onNext } from "ratelimit-rs/next";
import { frameworks, served, start } from "../../support/servers.mjs";

const key = () => "ada";
const request = () => new Request("http://site/");

/** Each returns a `fetch` handler with a limit. */
const LIMITED = {
  fetch: (given, handler) => rateLimit(...given)(handler),
  Next: (given, handler) => onNext(...given)(handler),
  Hono: (given, handler) => new Hono().use(onHono(...given), handler).fetch,
};

// These come first, because @hono/node-server replaces the global Response.
for (const [name, limited] of Object.entries(LIMITED)) {
  test(`${name}: a Response that a handler or onDenied reuses is not modified`, async () => {
    const [empty, denied, clock] = [new Response(null, { status: 204 }), new Response(null, { status: 429 }), new ManualClock(0)];
    const handler = limited(["2/minute", { key, clock, onDenied: () => denied }], () => empty);
    const found = [];
    for (let call = 0; call < 4; call++, clock.advance(1000)) {
      const { headers } = await handler(request());
      found.push([headers.get("ratelimit").match(/a=\d/g).join(), headers.get("retry-after")]);
    }
    assert.deepEqual(found, [["a=1", null], ["a=0", null], ["a=0", "58"], ["a=0", "57"]]);
    assert.deepEqual([...empty.headers, ...denied.headers], []);
  });
}

test("a result that is no Response does not become an empty success", async () => {
  await assert.rejects(rateLimit("1/day", { key })(() => ({ error: "no" }))(request()), TypeError);
});

test("digits in a limit and in its name are sent unchanged", async () => {
  const options = { key, name: '0"1', fields: "legacy", clock: new ManualClock(0) };
  const { headers } = await rateLimit("1234567890/minute", options)(() => new Response())(request());
  assert.deepEqual(Object.fromEntries(headers), {
    "ratelimit-policy": '"0\\"1";q=1234567890;w=60',
    ratelimit: '"0\\"1";a=1234567889;w=60;r=1234567889;t=60',
    "x-ratelimit-limit": "1234567890",
    "x-ratelimit-remaining": "1234567889",
    "x-ratelimit-reset": "60",
  });
});

test("a symbol of another library is not taken for the body that @hono/node-server caches", async () => {
  const own = Object.assign(new Response("hello"), { [Symbol("cache")]: ["tag", "other"] });
  assert.equal(await (await rateLimit("1/day", { key })(() => own)(request())).text(), "hello");
});

for (const [name, limited] of Object.entries(LIMITED)) {
  test(`${name}: @hono/node-server sends a constant Response with a body many times`, async (context) => {
    const app = await served(context, createAdaptorServer({ fetch: (...given) => handler(...given) }));
    const [hello, later] = [new Response("hello"), new Response("later")];
    const handler = limited(["sliding 2/day", { key, onDenied: () => later }], () => hello);
    const found = [];
    for (let call = 0; call < 4; call++) {
      const { status, headers, body } = await app.ask("/");
      found.push(`${status} ${body} ${headers["content-length"]} ${headers.ratelimit.match(/a=\d/g)}`);
    }
    assert.deepEqual(found, ["200 hello 5 a=1", "200 hello 5 a=0", "429 later 5 a=0", "429 later 5 a=0"]);
  });
}

// A plain `fetch` handler that throws has no response.
for (const name of Object.keys(frameworks).filter((name) => name !== "fetch")) {
  test(`${name}: the headers are sent when onDenied throws, even the same error each time`, async (context) => {
    context.mock.method(console, "error", () => {});
    const [error, clock] = [Object.assign(new Error("too many"), { status: 429 }), new ManualClock(0)];
    const limit = ["1/minute", { key, clock, onDenied() { throw error; } }];
    const app = await start(context, name, () => [
      { path: "/", limits: [limit] }, { path: "/nested", limits: [["9/minute", { key, clock }], limit] },
    ]);
    for (const path of ["/", "/nested"]) {
      await app.ask(path);
      for (let call = 0; call < 2; call++) {
        clock.advance(1000);
        const { headers } = await app.ask(path);
        const seconds = 60 - clock.nowMs / 1000;
        assert.deepEqual([headers["retry-after"], headers.ratelimit.endsWith(`;t=${seconds}`)], [String(seconds), true], path);
      }
    }
  });
}

test("Koa: a Retry-After that onDenied sets before it throws, or on the error, is kept", async (context) => {
  for (const onDenied of [
    (koa) => (koa.set("Retry-After", "7"), koa.throw(429)), (koa) => koa.throw(429, { headers: { "Retry-After": "7" } }),
  ]) {
    const app = await start(context, "Koa", () => [{ path: "/", limits: [["sliding 9/day"], ["sliding 1/day", { onDenied }]] }]);
    await app.ask("/");
    assert.equal((await app.ask("/")).headers["retry-after"], "7");
  }
});

test("Koa: an SDK's error keeps its Headers", async (context) => {
  const headers = new Headers({ "x-request-id": "7" });
  const error = Object.assign(new Error("upstream"), { headers });
  const app = await start(context, "Koa", () => [{ path: "/", limits: [["sliding 1/day"]], answer: () => Promise.reject(error) }]);
  assert.equal((await app.ask("/")).status, 500);
  assert.equal(error.headers, headers);
  assert.equal(headers.get("x-request-id"), "7");
  for (const name in headers) assert.fail(`Koa 2 would send ${name} as a header`);
  assert.deepEqual([...headers], [["x-request-id", "7"]]);
});

const APPENDING = {
  "Express 4": (_, response) => response.append("Retry-After", "7").send("later"),
  "Express 5": (_, response) => response.appendHeader("Retry-After", "7").end("later"),
  Koa: (koa) => (koa.append("Retry-After", "7"), koa.throw(429)),
  "Nest on Express": (nest) => (nest.switchToHttp().getResponse().append("Retry-After", "7"), new Error("later")),
};

for (const [name, onDenied] of Object.entries(APPENDING)) {
  test(`${name}: a Retry-After that onDenied appends is the only one`, async (context) => {
    const app = await start(context, name, () => [{ path: "/", limits: [["sliding 1/day", { onDenied }]] }]);
    await app.ask("/");
    assert.equal((await fetch(`http://127.0.0.1:${app.port}`)).headers.get("retry-after"), "7");
  });
}

test("fetch: an error from onDenied waits for the roll back, because a worker would cancel it", async () => {
  let refunds = 0;
  const own = new Limiter("1/day");
  const slow = { policies: own.policies, check: (key) => own.check(key), refund: () => new Promise(setImmediate).then(() => refunds++) };
  const inner = rateLimit("0/day", { key, onDenied: () => Promise.reject(new Error("too many")) });
  await assert.rejects(rateLimit(slow, { key })(inner(() => new Response()))(request()));
  assert.equal(refunds, 1);
});
