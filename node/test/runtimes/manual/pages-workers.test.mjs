// Runs each worker of the pages in workerd, and sends requests until one is denied.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { after, test } from "node:test";
import { readManual } from "../../support/manual.mjs";
import { pagesOf } from "../../support/pages.mjs";
import { startFront } from "../../support/redis-front.mjs";
import { startRedis } from "../../support/redis.mjs";
import { startWorker } from "../workerd.mjs";
import { addLongDeadlines } from "../../support/time.mjs";

const redis = await startRedis();
const front = await startFront(redis.url);
after(() => {
  front.close();
  redis.server.kill("SIGKILL");
});

const OBJECTS = { durableObjects: { LIMITS: { className: "RateLimitStore", useSQLite: true } } };
const REDIS = { bindings: { REDIS_URL: front.options.url, REDIS_TOKEN: front.options.token } };

const pages = pagesOf("worker");
// cloudflare-vite.test.mjs runs the `ts` block, which is a configuration.
const programs = pages.flatMap((page) => page.blocks(["js"]));

async function allowsFive(context, program, settings) {
  const worker = await startWorker(context, addLongDeadlines(program), settings);
  const statuses = [];
  for (let call = 0; call < 6; call++) statuses.push((await worker.fetch("/")).status);
  assert.deepEqual(statuses, [200, 200, 200, 200, 200, 429], program);
}

test("each worker of the pages allows its limit", async (context) => {
  assert.ok(pages.some(({ name }) => name === "README.md"));
  for (const program of programs) await allowsFive(context, program, program.includes("env.LIMITS") ? OBJECTS : REDIS);
});

test("a worker of the pages keeps limiting while Redis is down", async (context) => {
  const down = createServer((_, response) => response.writeHead(503).end("{}")).listen(0, "127.0.0.1");
  await once(down, "listening");
  context.after(() => down.close().closeAllConnections());
  const bindings = { ...REDIS.bindings, REDIS_URL: `http://127.0.0.1:${down.address().port}` };
  await allowsFive(context, programs.find((program) => program.includes("env.REDIS_URL")), { bindings });
});

test("the guide has the binding and the migration of the example", () => {
  const example = readFileSync(new URL("../../../../examples/durable-object/wrangler.toml", import.meta.url), "utf8");
  const section = readManual("docs/guides/edge.md", "Durable Objects");
  const settings = example.slice(example.indexOf("compatibility_date"));
  assert.ok(section.blocks(["toml"])[0].includes(settings), `${section.name} lacks:\n${settings}`);
});
