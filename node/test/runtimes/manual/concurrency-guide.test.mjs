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
import { startRedis } from "../../support/redis.mjs";
import { startProxy } from "../../support/redis-proxy.mjs";
import { served } from "../../support/servers.mjs";
import { addLongDeadlines } from "../../support/time.mjs";

const folder = join(import.meta.dirname, "../node_modules/.concurrency-guide");
mkdirSync(folder, { recursive: true });
after(() => rmSync(folder, { recursive: true, force: true }));

/** Runs a section with a Redis of its own. Returns that server, its proxy and the section's variables of these names. */
async function load(context, title, names) {
  const redis = await startRedis();
  context.after(() => redis.server.kill("SIGKILL"));
  const proxy = await startProxy(context, redis.url);
  const section = readManual("docs/guides/concurrency.md", title);
  const program = addLongDeadlines(programOf(section.blocks())).replaceAll("redis://127.0.0.1:6379", proxy.url);
  const file = join(folder, `${new URL(redis.url).port}.mjs`);
  writeFileSync(file, `${program}\nexport { ${names} };`);
  return { redis, proxy, ...(await import(pathToFileURL(file))) };
}

/** Sends each request once the previous one has its headers, and returns the statuses. No stream ends before that. */
async function overlapping({ port }, model, paths) {
  let end;
  const mayEnd = new Promise((resolve) => (end = resolve));
  model.reply = async function* () {
    yield "hello";
    await mayEnd;
  };
  const responses = [];
  for (const path of paths) responses.push(await fetch(`http://127.0.0.1:${port}${path}`));
  end();
  await Promise.all(responses.map((response) => response.text()));
  return responses.map(({ status }) => status);
}

test("a third stream is denied until the others have ended", async (context) => {
  const { app, model } = await load(context, "Limit requests and streams", "app, model");
  const server = await served(context, createServer(app));
  for (let round = 0; round < 2; round++) {
    assert.deepEqual(await overlapping(server, model, ["/chat", "/chat", "/chat"]), [200, 200, 429]);
  }
});

test("an open stream still counts after an upgrade", async (context) => {
  const { app, model, byPlan } = await load(context, "Limit requests and streams", "app, model, byPlan");
  const authenticate = (request, _, next) => {
    request.user = { id: "ada", maxStreams: Number(request.query.plan) };
    next();
  };
  app.get("/plan", authenticate, byPlan, async (_, response) => {
    for await (const chunk of model.reply()) response.write(chunk);
    response.end();
  });
  const server = await served(context, createServer(app));
  const paths = [1, 1, 2, 2].map((plan) => `/plan?plan=${plan}`);
  assert.deepEqual(await overlapping(server, model, paths), [200, 429, 200, 429]);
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

test("no migration starts while Redis is down", async (context) => {
  const { redis, migrations } = await load(context, "Crashes and store failures", "migrations");
  await migrations.ready(60_000);
  redis.server.kill("SIGKILL");
  await once(redis.server, "exit");
  await assert.rejects(migrations.run("all", assert.fail), { code: "rate_limited" });
});
