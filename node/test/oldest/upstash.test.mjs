// The manual's option also turns off the retries of @upstash/redis before 1.41.1.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Redis } from "@upstash/redis";
import { permitsOfLostReply, testUpstashRetries } from "../support/upstash-retries.mjs";

testUpstashRetries(Redis);

test("with `retry: false`, a lost reply counts twice", async (context) => {
  assert.equal(await permitsOfLostReply(context, Redis, false), 2);
});
