// What docs/rare/web.md says of an application that is nested in Hono.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Hono } from "hono";
import { mount } from "hono/mount";
import { Limiter } from "ratelimit-rs";
import { rateLimit } from "ratelimit-rs/hono";

/** Returns the permits that the outer limit has left after the inner limit has denied one request. */
async function remainingAfterDenial(nest) {
  const [outer, key] = [new Limiter("sliding 10/day"), () => "ada"];
  const app = new Hono().use(rateLimit(outer, { key }));
  nest(app, new Hono().use(rateLimit("0/day", { key })));
  assert.equal((await app.request("/v1/items")).status, 429);
  return outer.remaining("ada");
}

test("an inner denial rolls back the outer limit under route, but not under mount", async () => {
  assert.equal(await remainingAfterDenial((app, inner) => app.route("/v1", inner)), 10);
  assert.equal(await remainingAfterDenial((app, inner) => app.all("/v1/*", mount(inner.fetch))), 9);
});
