// A soft limit lets a denied request through. The work runs, so the other limits count it.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import express from "express";
import { Hono } from "hono";
import { Limiter } from "ratelimit-rs";
import { rateLimit as onExpress } from "ratelimit-rs/express";
import { rateLimit as onHono } from "ratelimit-rs/hono";
import { served, statuses } from "../../support/servers.mjs";

const [HARD, SOFT] = ["sliding 3/day", "sliding 1/day"];
const key = () => "ada";
const login = { key, name: "login", refundIf: (status) => status === 200 };
const plain = ({ status, headers }) => ({ status, headers: Object.fromEntries(headers) });

function inExpress(context, ...limits) {
  const app = express()
    .set("env", "test")
    .get("/:status", ...limits);
  app.get("/:status", (request, response) => response.sendStatus(Number(request.params.status)));
  return served(context, createServer(app));
}

function inHono(_, ...limits) {
  const app = new Hono().get("/:status", ...limits, (c) => c.text("", Number(c.req.param("status"))));
  app.onError((_, c) => c.text("", 500));
  return { ask: async (path) => plain(await app.request(path)) };
}

for (const [name, rateLimit, start, options] of [
  ["Express, handler", onExpress, inExpress, { handler: (_request, _response, next) => next() }],
  ["Express, a late next", onExpress, inExpress, { onDenied: (...given) => void setTimeout(given[3], 5) }],
  ["Hono", onHono, inHono, { handler: (_, next) => next() }],
]) {
  const soft = () => rateLimit(SOFT, { key, name: "soft", ...options });

  for (const order of ["before", "after"]) {
    test(`${name}: a limit ${order} a soft one counts, refunds and denies as usual`, async (context) => {
      const limits = [rateLimit(HARD, login), soft()];
      const app = await start(context, ...(order === "before" ? limits : limits.toReversed()));
      assert.deepEqual(await statuses(app, "/200", 5), [200, 200, 200, 200, 200]);
      const { headers } = await app.ask("/401");
      assert.match(headers.ratelimit, /"login";a=2;/);
      assert.match(headers.ratelimit, /"soft";a=0;/);
      assert.equal(headers["retry-after"], undefined);
      assert.deepEqual(await statuses(app, "/401", 4), [401, 401, 429, 429]);
    });
  }

  test(`${name}: a skipped limit after a soft one sends no Retry-After`, async (context) => {
    const app = await start(context, soft(), rateLimit(HARD, { key, skip: () => true }));
    await app.ask("/200");
    assert.equal((await app.ask("/200")).headers["retry-after"], undefined);
  });

  test(`${name}: a denial after a soft limit rolls back the limit before it`, async (context) => {
    const site = new Limiter("sliding 9/day");
    const app = await start(context, rateLimit(site, { key }), soft(), rateLimit(HARD, login));
    assert.deepEqual(await statuses(app, "/401", 5), [401, 401, 401, 429, 429]);
    assert.equal(site.remaining("ada"), 6);
  });
}

for (const [name, rateLimit, start, handler, remaining] of [
  ["Express: a response", onExpress, inExpress, (_, response) => void setTimeout(() => response.end(), 5), 2],
  ["Express: next(error)", onExpress, inExpress, (...given) => given[2](new Error("denied")), 2],
  ["Express: a rejection", onExpress, inExpress, () => Promise.reject(new Error("denied")), 2],
  ['Express: next("route")', onExpress, inExpress, (...given) => given[2]("route"), 0],
  ["Hono: a response", onHono, inHono, (c) => c.text("", 429), 2],
  ["Hono: a rejection", onHono, inHono, () => Promise.reject(new Error("denied")), 2],
]) {
  test(`${name} from the handler of a denial leaves the outer limit ${remaining} permits`, async (context) => {
    const outer = new Limiter(HARD);
    await statuses(await start(context, rateLimit(outer, login), rateLimit(SOFT, { key, handler })), "/401", 3);
    assert.equal(outer.remaining("ada"), remaining);
  });
}

test("Express: a denial is rolled back although its client has left", async (context) => {
  const outer = new Limiter(HARD);
  let ended;
  const handler = (request, response) => {
    request.socket.destroy();
    ended = once(response, "close").then(() => response.end());
  };
  const app = await inExpress(context, onExpress(outer, login), onExpress("0/day", { key, handler }));
  await assert.rejects(app.ask("/401"));
  await ended;
  assert.equal(outer.remaining("ada"), 3);
});
