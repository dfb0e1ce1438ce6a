// A denial that the middleware writes from `message` or `statusCode`.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";
import express from "express";
import { Hono } from "hono";
import { rateLimit as onExpress } from "ratelimit-rs/express";
import { rateLimit as onHono } from "ratelimit-rs/hono";
import { served } from "../../support/servers.mjs";

const PUBLIC = "public, max-age=600";

const CACHE_CONTROL = {
  async Express(options, context) {
    const app = express().use((_request, response, next) => {
      response.set("cache-control", PUBLIC);
      next();
    }, onExpress(options));
    const { ask } = await served(context, createServer(app));
    return (await ask("/")).headers["cache-control"];
  },
  async Hono(options) {
    const app = new Hono().use((context, next) => {
      context.header("cache-control", PUBLIC);
      return next();
    }, onHono(options));
    return (await app.request("/")).headers.get("cache-control");
  },
};

for (const [name, cacheControlOf] of Object.entries(CACHE_CONTROL)) {
  test(`${name}: no cache may store a denial from message or statusCode`, async (context) => {
    for (const own of [{ message: "later" }, { message: async () => ({ error: "later" }) }, { statusCode: 403 }]) {
      assert.equal(await cacheControlOf({ limit: "0/day", key: () => "ada", ...own }, context), "no-store");
    }
  });
}
