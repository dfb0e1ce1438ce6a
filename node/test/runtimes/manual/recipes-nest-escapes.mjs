// Checks the remedies for Nest in "What escapes a limit".
import assert from "node:assert/strict";
import { test } from "node:test";
import { All, Controller, Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { rateLimit } from "ratelimit-rs/express";
import { RateLimitModule } from "ratelimit-rs/nest";
import { served, statuses } from "../../support/servers.mjs";

const limitModule = () => RateLimitModule.forRoot("sliding 2/day");

/** Serves `/orders` in a root module with this metadata. `prepare` runs before the application starts. */
async function start(context, metadata, prepare = () => {}) {
  class Shop {
    orders() {}
  }
  All("orders")(Shop.prototype, "orders", Object.getOwnPropertyDescriptor(Shop.prototype, "orders"));
  Controller()(Shop);
  class App {}
  Module({ controllers: [Shop], ...metadata })(App);
  const app = await NestFactory.create(App, { logger: false });
  prepare(app);
  await app.init();
  return served(context, app.getHttpServer());
}

test("unknown paths and invalid JSON count only in the Express middleware", async (context) => {
  // The body parser accepts only objects and arrays.
  const invalidJson = { method: "POST", json: "ada" };
  const plain = await start(context, { imports: [limitModule()] });
  assert.deepEqual(await statuses(plain, "/unknown", 3), [404, 404, 404]);
  assert.deepEqual(await statuses(plain, "/orders", 3, invalidJson), [400, 400, 400]);

  const addLimit = (app) => app.use(rateLimit("sliding 2/day", { name: "site" }));
  const limited = await start(context, { imports: [limitModule()] }, addLimit);
  assert.deepEqual(await statuses(limited, "/unknown", 1), [404]);
  assert.deepEqual(await statuses(limited, "/orders", 2, invalidJson), [400, 429]);
});
