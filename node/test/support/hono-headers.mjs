// The headers of responses that pass through other middleware of Hono. The current and the oldest versions of Hono and
// @hono/node-server run these, because they copy headers in different ways.
import assert from "node:assert/strict";
import { test } from "node:test";
import { rateLimit } from "ratelimit-rs/hono";
import { served } from "./servers.mjs";

const OPTIONS = { key: () => "ada", clock: () => 0 };
const hello = (context) => context.json("hello");

const before = (action) => (context, next) => {
  action(context);
  return next();
};
const after = (action) => async (context, next) => {
  await next();
  await action(context);
};

/** `load` imports a package from the caller's directory. */
export function testHonoHeaders(load) {
  async function serve(context, ...handlers) {
    const { createAdaptorServer } = await load("@hono/node-server");
    const { Hono } = await load("hono");
    return served(context, createAdaptorServer(new Hono().get("/", ...handlers)));
  }

  /** Returns an allowed and a denied response. */
  async function twoResponses(context, outer, handler = hello) {
    const server = await serve(context, ...outer, rateLimit("1/day", OPTIONS), handler);
    const responses = [await server.ask("/"), await server.ask("/")];
    assert.deepEqual([responses[0].status, responses[1].status], [200, 429]);
    return responses;
  }

  for (const [way, set] of Object.entries({
    header: (context, name, value) => context.header(name, value),
    "res.headers": (context, name, value) => context.res.headers.set(name, value),
  })) {
    test(`Hono: a denial overrides only its own headers among those set with ${way}`, async (context) => {
      const names = ["retry-after", "cache-control", "content-type", "x-id"];
      const earlier = before((each) => {
        for (const name of names) set(each, name, "1");
      });
      for (const outer of [[earlier], [rateLimit("9/day", { ...OPTIONS, name: "outer" }), earlier]]) {
        const [, { headers }] = await twoResponses(context, outer);
        const values = names.map((name) => headers[name]);
        assert.deepEqual(values, ["86400", "no-store", "application/problem+json", "1"]);
      }
    });
  }

  test("Hono: a denial that replaces an early response has its own content type", async (context) => {
    const earlier = before((each) => (each.res = each.text("accepted", 202)));
    const { status, headers } = await (await serve(context, earlier, rateLimit("0/day", OPTIONS))).ask("/");
    assert.deepEqual([status, headers["content-type"]], [429, "application/problem+json"]);
  });

  test("Hono: each cookie stays a header of its own", async (context) => {
    const cookies = ["a=1", "b=2"];
    const earlier = before(({ res }) => {
      for (const cookie of cookies) res.headers.append("set-cookie", cookie);
    });
    const [, denied] = await twoResponses(context, [earlier]);
    const headers = [["content-type", "text/plain"], ...cookies.map((cookie) => ["set-cookie", cookie])];
    const [allowed] = await twoResponses(context, [], () => new Response("hello", { headers }));
    assert.deepEqual([allowed.headers["set-cookie"], denied.headers["set-cookie"]], [cookies, cookies]);
  });

  test("Hono: a header that outer middleware adds survives its reading of the body", async (context) => {
    const later = after(async ({ res }) => {
      res.headers.set("x-id", "1");
      await res.clone().text();
    });
    for (const { headers } of await twoResponses(context, [later])) {
      assert.equal(headers["x-id"], "1");
      assert.match(headers.ratelimit, /^"default";a=0;[^,]*$/);
    }
  });

  test("Hono: a page that outer middleware sends in place of a denial is not cached", async (context) => {
    const replace = after((each) => {
      if (each.res.ok) return;
      each.res = undefined;
      each.res = each.text("slow down", 429);
    });
    const [, { headers, body }] = await twoResponses(context, [replace]);
    assert.deepEqual([body, headers["cache-control"], headers.ratelimit], ["slow down", "no-store", undefined]);
  });

  test("Hono: a response whose headers have no content type gets the server's", async (context) => {
    const [allowed] = await twoResponses(context, [], () => new Response("hello", { headers: new Headers() }));
    assert.match(allowed.headers["content-type"], /^text\/plain/);
  });

  test("Hono: a constant response can be sent again, with the counts of each request", async (context) => {
    let constant;
    // Created after the server, which replaces the class.
    const server = await serve(context, rateLimit("3/day", OPTIONS), () => (constant ??= new Response("hello")));
    for (const remaining of [2, 1, 0]) {
      const { body, headers } = await server.ask("/");
      assert.equal(body, "hello");
      assert.match(headers.ratelimit, new RegExp(`^"default";a=${remaining};[^,]*$`));
    }
  });
}
