// One client's denial never reaches another, through a cache or through a response that `onDenied` reuses.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Hono } from "hono";
import { rateLimit as onHono } from "ratelimit-rs/hono";

const key = () => "ada";

test("Hono: no-store replaces the Cache-Control of an earlier middleware", async () => {
  for (const set of [(hono, ...header) => hono.header(...header), ({ res }, ...header) => res.headers.set(...header)]) {
    const app = new Hono().use((context, next) => {
      set(context, "cache-control", "public");
      return next();
    });
    app.get("/", onHono("sliding 1/day", { key }), (context) => context.text("hello"));
    assert.equal((await app.request("/")).headers.get("cache-control"), "public");
    assert.equal((await app.request("/")).headers.get("cache-control"), "no-store");
  }
});
