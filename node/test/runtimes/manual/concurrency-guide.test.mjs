// The examples of the concurrency guide that need overlapping requests or a store failure. The code is read from the page.
// web-recipes.test.mjs runs all of its sections.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { readManual } from "../../support/manual.mjs";
import { programOf } from "../../support/pages.mjs";
import { until } from "../../support/programs.mjs";
import { startRedis } from "../../support/redis.mjs";
import { startProxy } from "../../support/redis-proxy.mjs";
import { served } from "../../support/servers.mjs";
import { addLongDeadlines } from "../../support/time.mjs";

const PAGE = "docs/guides/concurrency.md";
const JOBS = "Limit the jobs of each user";
const STREAMS = "Limit requests and streams";

const folder = join(import.meta.dirname, "../node_modules/.concurrency-guide");
mkdirSync(folder, { recursive: true });
after(() => rmSync(folder, { recursive: true, force: true }));

/** Runs a section with a Redis of its own. Returns that server, its proxy and the section's variables of these names. */
async function load(context, title, names) {
  const redis = await startRedis();
  context.after(() => redis.server.kill("SIGKILL"));
  const proxy = await startProxy(context, redis.url);
  const section = readManual(PAGE, title);
  const program = addLongDeadlines(programOf(section.blocks())).replaceAll("redis://127.0.0.1:6379", proxy.url);
  const file = join(folder, `${new URL(redis.url).port}.mjs`);
  writeFileSync(file, `${program}\nexport { ${names} };`);
  return { redis, proxy, ...(await import(pathToFileURL(file))) };
}

/** Serves an application, and returns a function that opens a stream. All streams end with the test. */
async function streamsOf(context, app) {
  const { port } = await served(context, createServer(app));
  const controller = new AbortController();
  context.after(() => controller.abort());
  return (path) => fetch(`http://127.0.0.1:${port}${path}`, { signal: controller.signal });
}

test("a user's second export is denied while the first one runs", async (context) => {
  const { exportJobs, exportFor } = await load(context, JOBS, "exportJobs, exportFor");
  const running = await exportJobs.hold("ada");
  assert.deepEqual([await exportFor("ada"), await exportFor("bob")], ["busy", "exported"]);
  await running.release();
  assert.equal(await exportFor("ada"), "exported");
});

test("jobs with a timeout wait for a place", async (context) => {
  const { exportJobs } = await load(context, JOBS, "exportJobs");
  const options = new Function(`return ${readManual(PAGE, "Wait for a place").inline("{ timeoutMs")}`)();
  const jobs = [1, 2, 3].map(() => exportJobs.run("all", () => exportJobs.inFlight("all"), options));
  assert.deepEqual(await Promise.all(jobs), [1, 1, 1]);
});

test("a third stream is denied until another has ended", async (context) => {
  const { app } = await load(context, STREAMS, "app");
  const open = await streamsOf(context, app);
  const responses = [await open("/events"), await open("/events"), await open("/events")];
  assert.deepEqual(
    responses.map(({ status }) => status),
    [200, 200, 429],
  );
  await responses[0].body.cancel();
  await until(
    () => open("/events"),
    ({ ok }) => ok,
  );
});

test("an open stream still counts after an upgrade", async (context) => {
  const { app, rateLimit, streams } = await load(context, STREAMS, "app, rateLimit, streams");
  const byPlan = rateLimit((request) => streams.withLimit(Number(request.query.plan)), { key: () => "ada" });
  app.get("/plan", byPlan, (_, response) => response.write("hello"));
  const open = await streamsOf(context, app);
  const responses = [];
  for (const plan of [1, 1, 2, 2]) responses.push(await open(`/plan?plan=${plan}`));
  assert.deepEqual(
    responses.map(({ status }) => status),
    [200, 429, 200, 429],
  );
});

test("a reservation's release fails while Redis is down, and works afterwards", async (context) => {
  const { proxy, runs } = await load(context, "Hand a place to another process", "runs");
  assert.equal((await runs.reserve("team-7", { id: "not queued" })).allowed, true);
  proxy.commandsToLose = Infinity;
  assert.equal(await runs.release("team-7", { id: "not queued" }), false);

  proxy.commandsToLose = 0;
  await runs.ready(60_000);
  assert.equal(await runs.inFlight("team-7"), 1);
  assert.equal((await runs.reserve("team-7", { id: "next" })).allowed, false);
  assert.equal(await runs.release("team-7", { id: "not queued" }), true);
  assert.equal((await runs.reserve("team-7", { id: "next" })).allowed, true);
});

test("under deny, no job starts while Redis is down", async (context) => {
  const { redis, concurrency } = await load(context, JOBS, "concurrency");
  const migrations = concurrency(1, { name: "migrations", store: redis.url, onStoreError: "deny" });
  await migrations.ready(60_000);
  redis.server.kill("SIGKILL");
  await once(redis.server, "exit");
  await assert.rejects(migrations.run("all", assert.fail), { code: "rate_limited" });
});
