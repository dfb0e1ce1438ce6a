// Hono reports status 200 while there is no response, and `refundIf` must not take that for a success.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Hono } from "hono";
import { Limiter } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit } from "ratelimit-rs/hono";

const key = () => "ada";
const logins = () => rateLimit("sliding 3/hour", { key, refundIf: (status) => status === 200 });

async function statuses(app, path) {
  const found = [];
  for (let index = 0; index < 5; index++) found.push((await app.request(path)).status);
  return found;
}

const INNER_LIMITS = {
  "no other limit": () => [],
  "an inner limit": () => [rateLimit("sliding 99/hour", { key, name: "inner" })],
  "a concurrency limit": () => [rateLimit(concurrency(99), { key, name: "inner" })],
};

for (const [name, inner] of Object.entries(INNER_LIMITS)) {
  test(`a handler that returns nothing is not refunded, with ${name}`, async () => {
    const app = new Hono().onError((_, context) => context.text("failed", 500));
    app.use(logins(), ...inner());
    app.get("/right", (context) => context.text("welcome"));
    app.get("/wrong", () => {});
    assert.deepEqual(await statuses(app, "/right"), [200, 200, 200, 200, 200]);
    assert.deepEqual(await statuses(app, "/wrong"), [500, 500, 500, 429, 429]);
  });
}

test("a success that outer middleware renders counts, unless the handler refunds it", async () => {
  const limit = logins();
  const app = new Hono().use(async (context, next) => {
    await next();
    if (!context.finalized) context.res = context.text("rendered");
  }, limit);
  app.get("/marked", async (context) => {
    await limit.refund(context);
  });
  app.get("/unmarked", () => {});
  assert.deepEqual(await statuses(app, "/marked"), [200, 200, 200, 200, 200]);
  assert.deepEqual(await statuses(app, "/unmarked"), [200, 200, 200, 429, 429]);
});

test("inside a site's limit, a 401 counts although a middleware turns it into a redirect", async () => {
  const logins = new Limiter("sliding 5/day");
  const app = new Hono().use(rateLimit("sliding 9/day", { key: () => "ada" }), async (context, next) => {
    await next();
    context.res = context.redirect("/");
  });
  const login = rateLimit(logins, { key: () => "ada", refundIf: async (status) => status < 400 });
  app.get("/:status", login, (context) => context.body(null, Number(context.req.param("status"))));
  for (const status of [200, 200, 401]) assert.equal((await app.request(`/${status}`)).status, 302);
  assert.equal(logins.remaining("ada"), 4);
});
