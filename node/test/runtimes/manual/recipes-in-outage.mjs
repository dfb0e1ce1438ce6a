// Runs the manual's examples that compute from a decision while their store is down, with each `onStoreError`.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test } from "node:test";
import { transformSync } from "esbuild";
import { changed, readManual } from "../../support/manual.mjs";
import { until } from "../../support/programs.mjs";
import { configured, paste, recipeOf } from "./pasted-recipes.mjs";
import { limits, load, serve } from "./recipes.mjs";

/** Returns the source of the options for a Redis whose commands all fail. */
const failing = (mode) => `store: redisThrough(() => Promise.reject(new Error("down"))), onStoreError: "${mode}"`;
const limiter = (mode, policy = "sliding 2/day") =>
  `shared("${policy}", { name: "${randomUUID()}", ${failing(mode)} })`;
const SHARED = 'import { redisThrough, shared } from "ratelimit-rs";\n';

/** Serves a recipe on the failing store, with a limit of 2 a day in place of its first. */
function serveRecipe(context, title, mode) {
  const code = changed(recipeOf(title), /"(sliding|bucket) .*?"/, '"sliding 2/day"');
  const program = changed(configured(code), /store: ".*?"/, failing(mode));
  return paste(context, `import { redisThrough } from "ratelimit-rs";\n${program}`);
}

for (const [mode, status, remaining] of [
  ["allow", 200, null],
  ["local", 200, 1],
  ["deny", 429, undefined],
]) {
  test(`a handler shows only a true count in an outage, under ${mode}`, async (context) => {
    const app = await serveRecipe(context, "Read the remaining requests in a handler", mode);
    const response = await app.ask("/quota");
    assert.deepEqual([response.status, JSON.parse(response.body).remaining], [status, remaining]);
  });

  test(`Fastify's hook sends only a true count in an outage, under ${mode}`, async (context) => {
    const program = [
      'import Fastify from "fastify";',
      'import { rateLimit } from "ratelimit-rs/fastify";',
      "const app = Fastify();",
      `await app.register(rateLimit, { limit: ${limiter(mode)} });`,
      readManual("docs/guides/migrating-javascript.md", "Read the decision in a hook").block(),
      'app.get("/", async () => "");',
    ];
    const response = await (await serve(context, SHARED + program.join("\n"))).ask("/");
    assert.deepEqual([response.status, response.headers["ratelimit-remaining"]], [status, remaining?.toString()]);
  });

  test(`the usage endpoint shows no numbers in an outage, under ${mode}`, async (context) => {
    const endpoint = readManual("docs/guides/plans.md", "A usage endpoint").block();
    const program = `${SHARED}const quota = ${limiter(mode, "1000/month")};\n${endpoint}`;
    assert.equal((await (await serve(context, program)).ask("/usage?id=ada&perMonth=1000")).status, 503);
  });
}

for (const [mode, allowed, waitS] of [
  ["local", 2, 86_400],
  ["deny", 0, 1],
]) {
  test(`responses and logs name the true wait in an outage, under ${mode}`, async (context) => {
    const assertIsWait = (seconds) => assert.ok(Math.abs(seconds / waitS - 1) < 0.01, `${seconds} s`);
    const custom = await serveRecipe(context, "Custom responses", mode);
    await limits(custom, "/", allowed);
    assertIsWait(JSON.parse((await custom.ask("/")).body).wait);

    const { mock } = context.mock.method(console, "warn", () => {});
    await limits(await serveRecipe(context, "Log denials", mode), "/", allowed);
    await until(() => mock.callCount(), Boolean);
    assertIsWait(Number(mock.calls[0].arguments[0].split(" ").at(-2)));
  });
}

for (const [mode, allowed] of [
  ["local", 2],
  ["deny", 0],
]) {
  test(`charging a retry does not fail in an outage, under ${mode}`, async (context) => {
    await limits(await serveRecipe(context, "Make retries count", mode), "/", allowed);
  });
}

for (const mode of ["allow", "local"]) {
  test(`delayed requests are paced in an outage, under ${mode}`, async (context) => {
    await limits(await serveRecipe(context, "Delay requests instead of denying", mode), "/search", 2);
  });
}

test("a paced call settles in the fallback in an outage", async () => {
  const section = readManual("docs/guides/pacing.md", "Requests and tokens");
  const block = section.block().replace("500000/day", "9000 + 1/day");
  const store = 'const store = redisThrough(() => Promise.reject(new Error("down")));';
  const { code } = transformSync(`${SHARED}${store}\n${block}`, { loader: "ts" });
  const { complete, budgets } = await load(code, "complete, budgets");
  const create = async () => ({ usage: { total_tokens: 500 }, choices: [] });
  await complete({ chat: { completions: { create } } }, "ada", "model", "hi");
  assert.equal(await budgets.remaining("ada"), 8500);
});
