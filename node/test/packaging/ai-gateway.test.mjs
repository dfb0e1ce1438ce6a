// examples/streams/streams.ts counts exactly, on Express and Redis.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { transformSync } from "esbuild";
import { changed, readExample } from "../support/manual.mjs";
import { until } from "../support/programs.mjs";
import { startRedis } from "../support/redis.mjs";
import { addLongDeadlines } from "../support/time.mjs";

// Inside node_modules, so that the example finds the installed packages.
const directory = mkdtempSync(join(import.meta.dirname, "node_modules/.ai-gateway-"));
after(() => rmSync(directory, { recursive: true }));

// The words of a prompt are the model's script, and each is a token. Without "open", the script is the example's model.
const MODEL = `
  import { EventEmitter, once } from "node:events";
  export const models = Object.assign(new EventEmitter(), { calls: 0 });
  async function* play(steps, signal) {
    for (const step of steps.split(" ")) {
      if (step === "fail") throw new Error("the model has failed");
      if (step === "word") yield "word";
      if (step !== "pause") continue;
      setImmediate(() => models.emit("paused"));
      await once(models, "resume", { signal });
    }
  }
  async function model(chat, signal) {
    models.calls += 1;
    const [before, after] = chat.prompt.split("open");
    if (after === undefined) return exampleModel(chat, signal);
    for await (const _ of play(before, signal));
    return play(after, signal);
  }
  app.set("env", "test"); // Logs no errors.
  export { places, quota };`;

async function startGateway(context, ...redisFlags) {
  const redis = await startRedis(...redisFlags);
  context.after(() => redis.server.kill("SIGKILL"));
  let source = changed(readExample("streams/streams.ts"), "async function model(", "async function exampleModel(");
  source = changed(source, /process\.env\.REDIS_URL.*/, `"${redis.url}";`);
  source = changed(source, /app\.listen\(.*\),/, "export const server = app.listen(0,");
  const file = join(directory, `${randomUUID()}.mjs`);
  writeFileSync(file, transformSync(addLongDeadlines(source) + MODEL, { loader: "ts" }).code);
  const { server, models, places, quota } = await import(pathToFileURL(file));
  if (!server.listening) await once(server, "listening");
  context.after(() => server.close().closeAllConnections());

  function send(body, customer = "acme") {
    const headers = { "x-api-key": `key-of-${customer}`, "content-type": "application/json" };
    const sent = request(`http://127.0.0.1:${server.address().port}/chat`, { method: "POST", headers, agent: false });
    sent.on("error", () => {}); // A test's disconnect is one.
    return sent.end(typeof body === "string" ? body : JSON.stringify(body));
  }
  async function ask(body, customer) {
    const [response] = await once(send(body, customer), "response");
    return { status: response.statusCode, headers: response.headers, body: await text(response) };
  }
  /** Sends a prompt, and returns the request once its model has paused. */
  async function paused(prompt) {
    const sent = send({ prompt });
    const responded = once(sent, "response").catch(() => {});
    await once(models, "paused");
    return Object.assign(sent, { responded });
  }
  const used = async () => (await quota.usage("acme"))[0].used;
  /** Waits until all requests have ended, and have cost this much. */
  async function settlesAt(total) {
    const read = async () => [await places.inFlight("acme"), await used()];
    await until(read, ([inFlight, count]) => inFlight === 0 && count === total);
  }
  return { redis, server, models, places, quota, send, ask, paused, used, settlesAt };
}

test("the example's request reserves 503 tokens, and costs 23", async (context) => {
  const { ask, settlesAt } = await startGateway(context);
  const { headers, body } = await ask({ prompt: "say a word" });
  assert.match(headers.ratelimit, /"tokens";a=9497;/);
  assert.equal(body, 'data: "word"\n\n'.repeat(20));
  await settlesAt(23);
});

test("an invalid body costs no tokens", async (context) => {
  const { ask, used, models } = await startGateway(context);
  const bodies = [-5, 0, 4097, 2 ** 40, 1.5, "many", null].map((value) => ({ prompt: "a", max_tokens: value }));
  for (const body of [...bodies, {}, [], { prompt: "" }, { prompt: "a".repeat(20_001) }, ""]) {
    assert.equal((await ask(body)).status, 422);
  }
  assert.equal((await ask("{")).status, 400);
  assert.equal((await ask({ prompt: "a" }, "stranger")).status, 401);
  assert.deepEqual([await used(), models.calls], [0, 0]);
});

test("a failed model costs what it has produced", async (context) => {
  const { ask, settlesAt } = await startGateway(context);
  assert.equal((await ask({ prompt: "fail open" })).status, 500);
  await settlesAt(0);
  await assert.rejects(ask({ prompt: "open word word fail word" }));
  await settlesAt(5 + 2);
});

for (const [prompt, cost] of [
  ["pause open word", 3],
  ["open pause word", 3],
  ["open word word pause word", 5 + 2],
]) {
  test(`a disconnect at the pause in "${prompt}" costs ${cost} tokens, and stops the model`, async (context) => {
    const { paused, used, settlesAt, models } = await startGateway(context);
    const sent = await paused(prompt);
    assert.equal(await used(), prompt.split(" ").length + 500);
    sent.destroy();
    await settlesAt(cost);
    assert.equal(models.listenerCount("resume"), 0);
  });
}

test("a client that leaves while the limits wait for Redis pays no tokens", async (context) => {
  const { redis, server, send, ask, settlesAt, models } = await startGateway(context);
  await ask({ prompt: "open word" });
  await settlesAt(3);
  // Lets the request pass the first limit and the body parser, and holds it in the check of its tokens.
  const isHeld = new Promise((resolve) => {
    server.prependOnceListener("request", (received, response) => {
      received.prependOnceListener("end", () => {
        redis.server.kill("SIGSTOP");
        setImmediate(resolve, response);
      });
    });
  });
  const sent = send({ prompt: "open word" });
  const response = await isHeld;
  sent.destroy();
  await once(response, "close");
  redis.server.kill("SIGCONT");
  await until(
    () => response.getHeader("ratelimit"),
    (header) => String(header).includes('"streams"'),
  );
  await settlesAt(3);
  assert.equal(models.calls, 1);
});

test("a denial costs no tokens, and calls no model", async (context) => {
  const { ask, paused, used, settlesAt, quota, models } = await startGateway(context);
  const violated = async (body) => JSON.parse((await ask(body)).body)["violated-policies"];
  const streams = [await paused("open pause"), await paused("open pause")];
  assert.deepEqual(await violated({ prompt: "open word" }), ["streams"]);
  await until(used, (count) => count === 2 * 502);
  assert.equal(models.calls, 2);
  assert.equal((await ask({ prompt: "open word" }, "globex")).status, 200);
  for (const sent of streams) sent.destroy();
  await settlesAt(4);

  await quota.charge("acme", 9896);
  assert.deepEqual(await violated({ prompt: "open word", max_tokens: 99 }), ["tokens"]);
  assert.equal((await ask({ prompt: "open word", max_tokens: 98 })).status, 200);
  await settlesAt(9903);
});

test("the plan and the rate apply to each customer", async (context) => {
  const { ask, quota } = await startGateway(context);
  await quota.charge("globex", 10_000);
  const statuses = [];
  for (let call = 0; call <= 20; call++) statuses.push((await ask({ prompt: "open word" }, "globex")).status);
  assert.deepEqual(statuses, [...Array(20).fill(200), 429]);
  assert.equal((await ask({ prompt: "open word" })).status, 200);
});

test("the count is exact after a restart of a persistent Redis", async (context) => {
  const persistent = ["--appendonly", "yes", "--dir", mkdtempSync(join(directory, "redis-"))];
  const { redis, ask, paused, used, settlesAt, models } = await startGateway(context, ...persistent);
  await ask({ prompt: "open word" });
  await settlesAt(3);
  const sent = await paused("open word pause word");
  redis.server.kill("SIGTERM");
  await once(redis.server, "close");

  models.emit("resume");
  assert.equal(await text((await sent.responded)[0]), 'data: "word"\n\n'.repeat(2));
  assert.equal((await ask({ prompt: "open word word word" })).status, 200);
  assert.equal((await ask({ prompt: "fail open" })).status, 500);

  const restarted = spawn("redis-server", redis.server.spawnargs.slice(1), { stdio: "ignore" });
  context.after(() => restarted.kill("SIGKILL"));
  const usedIfUp = () => used().catch((error) => error.code);
  await until(usedIfUp, (count) => count === 3 + 6 + 7);
  // Nothing is sent twice.
  await ask({ prompt: "open word" });
  await until(used, (count) => count === 3 + 6 + 7 + 3);
});
