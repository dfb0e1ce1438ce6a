// `pacedFetch` in the official SDKs of OpenAI and Anthropic, and the recipes of the guide.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import Anthropic from "@anthropic-ai/sdk";
import { transformSync } from "esbuild";
import OpenAI from "openai";
import { Limiter, RateLimited, pacedFetch } from "ratelimit-rs";
import { readManual } from "../support/manual.mjs";
import { startApi } from "../support/paced-api.mjs";
import { programOf } from "../support/pages.mjs";
import { startRedis } from "../support/redis.mjs";
import { addLongDeadlines } from "../support/time.mjs";

for (const Sdk of [OpenAI, Anthropic]) {
  test(`${Sdk.name} retries a 429 through the limiter, and retries and wraps a denial`, async (context) => {
    const [api, limiter] = [await startApi(context, [429, { "retry-after-ms": "20" }]), new Limiter("sliding 2/day")];
    const client = new Sdk({ baseURL: api.url, apiKey: "mock", fetch: pacedFetch(limiter, { timeoutMs: 60_000 }), maxRetries: 1 });
    const create = () => (client.chat?.completions ?? client.messages).create({ model: "mock", messages: [], max_tokens: 9 });
    assert.equal((await create()).usage.total_tokens, 500);
    await assert.rejects(create(), (error) => error instanceof Sdk.APIConnectionError && error.cause instanceof RateLimited);
    assert.deepEqual([api.bodies.length, limiter.stats().denied], [2, 2]);
  });
}

test("the guide settles, streams, cancels a wait, and reports a denial", async (context) => {
  const [api, redis] = [await startApi(context), await startRedis()];
  context.after(() => redis.server.kill("SIGKILL"));
  const program = programOf(readManual("docs/guides/pacing.md").blocks())
    .replace("redis://127.0.0.1:6379", redis.url).replaceAll("500000/day", "9000 + 1/day");
  const { code } = transformSync(`${addLongDeadlines(program)}
    const client = pacedOpenAI().withOptions({ maxRetries: 0 });
    await calls.block("127.0.0.1 blocked", { ms: 600_000 });
    await calls.block("127.0.0.1 paused", { ms: 60_000 });
    const ask = (model) => complete(client, "ada", model, "hi").catch((error) => error.cause.name);
    console.log(await ask("open"), await ask("blocked"), String(await budgets.remaining("ada")));
    const stream = (model, signal) => client.chat.completions.create({ model, messages: [], stream: true }, { signal });
    for await (const chunk of await stream("open")) process.stdout.write(chunk.choices[0]?.delta.content ?? "");
    await stream("paused", AbortSignal.timeout(50)).catch((error) => console.log("", error.constructor.name));
    await pacedAnthropic().messages.create({ model: "open", messages: [], max_tokens: 9 });`, { loader: "ts" });
  const env = { ...process.env, OPENAI_BASE_URL: api.url, OPENAI_API_KEY: "mock", ANTHROPIC_BASE_URL: api.url, ANTHROPIC_API_KEY: "mock" };
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", code], { cwd: import.meta.dirname, env });
  assert.match(stdout, /^hello RateLimited 8500\nhello APIUserAbortError$/m);
  assert.equal(api.bodies.length, 3);
});
