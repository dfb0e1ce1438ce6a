// Runs each worker of the pages in workerd, and sends requests until one is refused.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { blocksOf, pagesOf } from "./pages.mjs";
import { startFront } from "./redis-front.mjs";
import { startRedis } from "./redis.mjs";
import { startWorker } from "./workerd.mjs";

const redis = await startRedis();
const front = await startFront(redis.url);
after(() => {
  front.close();
  redis.server.kill("SIGKILL");
});

const OBJECTS = { durableObjects: { LIMITS: { className: "RateLimitStore", useSQLite: true } } };
const REDIS = { bindings: { REDIS_URL: front.options.url, REDIS_TOKEN: front.options.token } };

test("each worker of the pages allows its limit", async (context) => {
  const programs = pagesOf("worker").flatMap(({ text }) => blocksOf(text));
  assert.ok(programs.length > 0);
  for (const program of programs) {
    const worker = await startWorker(context, program, program.includes("env.LIMITS") ? OBJECTS : REDIS);
    const statuses = [];
    for (let call = 0; call < 6; call++) statuses.push((await worker.fetch("/")).status);
    assert.deepEqual(statuses, [200, 200, 200, 200, 200, 429], program);
  }
});
