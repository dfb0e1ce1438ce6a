// What Hono's middleware meets only in a real server.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createAdaptorServer } from "@hono/node-server";
import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import { Hono } from "hono";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit as forFetch } from "ratelimit-rs/fetch";
import { rateLimit } from "ratelimit-rs/hono";
import { testHonoHeaders } from "../../support/hono-headers.mjs";
import { until } from "../../support/programs.mjs";
import { served, statuses } from "../../support/servers.mjs";

const serve = (context, app) => served(context, createAdaptorServer({ fetch: app.fetch }));

testHonoHeaders((name) => import(name));

for (const options of [{}, { standardHeaders: "draft-6" }]) {
  test(`a handler can write to Node's response itself, with ${JSON.stringify(options)}`, async (context) => {
    const app = new Hono().use(rateLimit("sliding 9/day", options));
    app.get("/", ({ env }) => {
      setTimeout(() => env.outgoing.end("late"), 10);
      return RESPONSE_ALREADY_SENT;
    });
    assert.equal((await (await serve(context, app)).ask("/")).body, "late");
  });
}

test("the headers of an older draft leave the handler's own alone", async (context) => {
  const app = new Hono().use(
    (each, next) => {
      each.header("set-cookie", "language=de");
      each.header("cache-control", "public");
      return next();
    },
    rateLimit("sliding 9/day", { standardHeaders: "draft-6" }),
  );
  const own = { "set-cookie": "session=1", "cache-control": "private" };
  app.get("/helper", (each) => each.json("ada", 200, own));
  app.get("/own", () => new Response("ada", { headers: { ...own, "ratelimit-limit": "900" } }));
  const server = await serve(context, app);
  for (const path of ["/helper", "/own"]) {
    const { headers } = await server.ask(path);
    assert.match(String(headers["set-cookie"]), /session=1/, path);
    assert.deepEqual([headers["cache-control"], headers["ratelimit-policy"]], ["private", "9;w=86400"], path);
    assert.equal(headers["ratelimit-limit"], "9", path);
  }
});

const key = () => "ada";
test("Hono: a handler that writes its status late can refund by itself", async (context) => {
  const limit = rateLimit("sliding 2/day", { key });
  const app = new Hono().use(limit).get("/*", async (request) => {
    await limit.refund(request);
    setTimeout(() => request.env.outgoing.writeHead(200).end(), 10);
    return RESPONSE_ALREADY_SENT;
  });
  assert.deepEqual(await statuses(await serve(context, app), "/", 3), [200, 200, 200]);
});

const STYLES = {
  Hono: (limit, options, handler) =>
    new Hono().use(rateLimit(limit, options)).get("/*", ({ req, env }) => handler(req.raw, env)),
  fetch: (limit, options, handler) => ({ fetch: forFetch(limit, options)(handler) }),
};

for (const [style, create] of Object.entries(STYLES)) {
  test(`${style}: refundIf sees the status that a handler has written to Node's response`, async (context) => {
    const app = create("sliding 2/day", { key, refundIf: (status) => status < 400 }, ({ url }, { outgoing }) => {
      outgoing.writeHead(url.endsWith("right") ? 200 : 401).end();
      return RESPONSE_ALREADY_SENT;
    });
    const server = await serve(context, app);
    assert.deepEqual(await statuses(server, "/right", 3), [200, 200, 200]);
    assert.deepEqual(await statuses(server, "/wrong", 3), [401, 401, 429]);
  });

  test(`${style}: a status that is written after the handler has returned earns no refund`, async (context) => {
    const app = create("sliding 2/day", { key, refundIf: [[200, 299]] }, ({ url }, { outgoing }) => {
      if (url.endsWith("late")) setTimeout(() => outgoing.writeHead(200).end(), 10);
      else outgoing.writeHead(200).end();
      return RESPONSE_ALREADY_SENT;
    });
    const server = await serve(context, app);
    assert.deepEqual(await statuses(server, "/early", 3), [200, 200, 200]);
    assert.deepEqual(await statuses(server, "/late", 3), [200, 200, 429]);
  });

  test(`${style}: Node's response holds its place until it ends`, async (context) => {
    const open = [];
    const app = create(concurrency(1), { key }, ({ url }, { outgoing }) => {
      if (url.endsWith("stream")) open.push(outgoing);
      else outgoing.end();
      return RESPONSE_ALREADY_SENT;
    });
    const server = await serve(context, app);
    const stream = server.ask("/stream");
    await until(() => open.length, Boolean);
    assert.equal((await server.ask("/")).status, 429);
    open[0].end();
    await stream;
    assert.deepEqual(await statuses(server, "/", 2), [200, 200]);
  });
}

test("outer middleware can replace a denial with a longer body", async (context) => {
  const page = "slow down ".repeat(100);
  const app = new Hono().use(async (each, next) => {
    await next();
    each.res = each.text(page, 429);
  }, rateLimit("0/day"));
  assert.equal((await (await serve(context, app)).ask("/")).body, page);
});

for (const [style, create] of Object.entries(STYLES)) {
  test(`${style}: a constant response can be sent again behind a concurrency limit`, async (context) => {
    for (const body of ["healthy", Buffer.from("healthy"), new Blob(["healthy"])]) {
      let constant;
      // Created after the server, which replaces the class.
      const handler = () => (constant ??= new Response(body));
      const server = await serve(context, create(concurrency(1), { key }, handler));
      for (let count = 0; count < 3; count++) {
        const response = await server.ask("/");
        assert.equal(response.body, "healthy");
        if (!(body instanceof Blob)) assert.equal(response.headers["content-length"], "7");
      }
    }
  });

  test(`${style}: HEAD on a stream frees its place, and the server reports no error`, async (context) => {
    const logged = context.mock.method(console, "error");
    const app = create(concurrency(1), { key }, () => new Response(new ReadableStream()));
    const server = await serve(context, app);
    for (let count = 0; count < 2; count++) {
      const { status, headers } = await server.ask("/", { method: "HEAD" });
      assert.deepEqual([status, headers["content-length"]], [200, undefined]);
    }
    assert.equal(logged.mock.callCount(), 0);
  });
}
