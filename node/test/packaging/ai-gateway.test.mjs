// examples/streams/streams.ts counts exactly, on Express and Redis, and serves OpenAI's SDK.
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
import { chat } from "./openai-client.mjs";

// Inside node_modules, so that the example finds the installed packages.
const directory = mkdtempSync(join(import.meta.dirname, "node_modules/.ai-gateway-"));
after(() => rmSync(directory, { recursive: true }));
process.setMaxListeners(0); // Each test's Redis adds a listener.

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
    const [before, after] = chat.messages[0].content.split("open");
    if (after === undefined) return exampleModel(chat, signal);
    for await (const _ of play(before, signal));
    return play(after, signal);
  }
  app.set("env", "test"); // Logs no errors.
  export { calls, places, quota };`;

/** Returns the body of a chat completion, with `prompt` as its message. */
const bodyOf = ({ prompt, ...rest }) => ({
  model: "any",
  messages: [{ role: "user", content: prompt }],
  stream: true,
  ...rest,
});
const wordsIn = (body) => body.split('"content":"word').length - 1;

async function startGateway(context, ...redisFlags) {
  const redis = await startRedis(...redisFlags);
  context.after(() => redis.server.kill("SIGKILL"));
  let source = changed(readExample("streams/streams.ts"), "async function model(", "async function exampleModel(");
  source = changed(source, /process\.env\.REDIS_URL.*/, `"${redis.url}";`);
  source = changed(source, /app\.listen\(.*\),/, "export const server = app.listen(0,");
  // The month must not end during a test, or within a wait that the SDK would retry after.
  source = source.replaceAll('/month"', `/month from day ${new Date().getUTCDate() < 15 ? 28 : 10}"`);
  const file = join(directory, `${randomUUID()}.mjs`);
  writeFileSync(file, transformSync(addLongDeadlines(source) + MODEL, { loader: "ts" }).code);
  const { server, models, calls, places, quota } = await import(pathToFileURL(file));
  if (!server.listening) await once(server, "listening");
  context.after(() => server.close().closeAllConnections());

  const baseURL = `http://127.0.0.1:${server.address().port}/v1`;
  function send(body, customer = "acme") {
    const headers = { authorization: `Bearer key-of-${customer}`, "content-type": "application/json" };
    const sent = request(`${baseURL}/chat/completions`, { method: "POST", headers, agent: false });
    sent.on("error", () => {}); // A test's disconnect is one.
    return sent.end(typeof body === "string" ? body : JSON.stringify(bodyOf(body)));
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
  const used = async () => (await quota.usage("acme"))[1].used;
  /** Waits until all requests have ended, and have cost this much. */
  async function settlesAt(total) {
    const read = async () => [await places.inFlight("acme"), await used()];
    await until(read, ([inFlight, count]) => inFlight === 0 && count === total);
  }
  const askSdk = (body, onWait = () => {}) => chat(baseURL, "key-of-acme", bodyOf(body), onWait);
  return { askSdk, redis, server, models, calls, places, quota, send, ask, paused, used, settlesAt };
}

test("the example's request reserves 503 tokens, and costs 23", async (context) => {
  const { ask, settlesAt } = await startGateway(context);
  const { headers, body } = await ask({ prompt: "say a word" });
  assert.match(headers.ratelimit, /"tokens-0";a=4497;/);
  assert.equal(wordsIn(body), 20);
  assert.ok(body.endsWith("data: [DONE]\n\n"));
  await settlesAt(23);
});

test("a prompt above Express's default of 100 kB reaches the limit", async (context) => {
  const { ask } = await startGateway(context);
  const response = await ask({ prompt: "word ".repeat(60_000) });
  assert.equal(JSON.parse(response.body).error.code, "request_too_large");
});

test("an invalid body costs no tokens", async (context) => {
  const { ask, used, models } = await startGateway(context);
  const bodies = [-5, 0, 4097, 2 ** 40, 1.5, "many", null].map((value) => ({ prompt: "a", max_tokens: value }));
  bodies.push({ prompt: "a", max_completion_tokens: 4097 }, { prompt: "a", stream: undefined }, { prompt: 1 });
  for (const messages of [[], [null], "a", [{ role: "a long text", content: "a" }]]) bodies.push({ messages });
  for (const body of [...bodies, "{}", "[]", ""]) {
    const response = await ask(body);
    assert.equal(response.status, 422);
    assert.match(JSON.parse(response.body).error.message, /stream: true/);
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
  const codeOf = async (body) => JSON.parse((await ask(body)).body).error.code;
  const streams = [await paused("open pause"), await paused("open pause")];
  assert.equal(await codeOf({ prompt: "open word" }), "rate_limit_exceeded");
  await until(used, (count) => count === 2 * 502);
  assert.equal(models.calls, 2);
  assert.equal((await ask({ prompt: "open word" }, "globex")).status, 200);
  for (const sent of streams) sent.destroy();
  await settlesAt(4);

  await quota.charge("acme", 4896);
  assert.equal(await codeOf({ prompt: "open word", max_tokens: 99 }), "rate_limit_exceeded");
  assert.equal((await ask({ prompt: "open word", max_tokens: 98 })).status, 200);
  await settlesAt(4903);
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
  assert.equal(wordsIn(await text((await sent.responded)[0])), 2);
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

test("OpenAI's SDK streams a reply", async (context) => {
  const { askSdk, settlesAt } = await startGateway(context);
  const { statuses, reply } = await askSdk({ prompt: "say a word", max_completion_tokens: 2 });
  assert.deepEqual([statuses, reply], [[200], "word word "]);
  await settlesAt(3 + 2);
});

for (const [reason, charged, prompt, expected, words] of [
  ["the month and the minute are used up", 10_000, "a", "insufficient_quota", /this month/],
  ["the estimate exceeds a whole minute", 1, "a ".repeat(4501), "request_too_large", /too large/],
]) {
  test(`OpenAI's SDK fails after one request if ${reason}`, async (context) => {
    const { askSdk, quota, used } = await startGateway(context);
    await quota.charge("acme", charged);
    const { statuses, waits, code, message } = await askSdk({ prompt });
    assert.deepEqual([statuses, waits, code, await used()], [[429], [], expected, charged]);
    assert.match(message, words);
  });
}

for (const limit of ["quota", "calls"]) {
  test(`OpenAI's SDK retries after Retry-After if the minute of ${limit} is used up`, async (context) => {
    const { askSdk, settlesAt, [limit]: limiter } = await startGateway(context);
    await limiter.charge("acme", 5000);
    const { statuses, waits, retryAfters, reply } = await askSdk({ prompt: "open word" }, () => limiter.reset("acme"));
    assert.deepEqual([statuses, waits, reply], [[429, 200], retryAfters, "word"]);
    await settlesAt(3);
  });
}
