// The client in examples/language-model, in several processes with one Redis.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { startServer, until } from "./programs.mjs";
import { startRedis } from "./redis.mjs";

const example = join(import.meta.dirname, "../../examples/language-model");
const client = readFileSync(join(example, "client.mjs"), "utf8");

/** Starts Redis and the mock. `run` starts a client with more work than the limit allows, and returns its errors. */
async function start(context) {
  const redis = await startRedis();
  context.after(() => redis.server.kill());
  const api = await startServer(context, process.env.PYTHON ?? "python3", [join(example, "mock_api.py")]);
  const options = { cwd: import.meta.dirname, env: { ...process.env, API: api, REDIS_URL: redis.url } };
  const run = () => new Promise((ended) => {
    const args = ["--input-type=module", "-", ...Array(200).fill("hello")];
    const child = execFile(process.execPath, args, options, (_error, _stdout, stderr) => ended(stderr));
    child.stdin.end(client);
    context.after(() => child.kill());
  });
  return { api, run, usage: async () => (await fetch(`${api}/usage`)).json() };
}

test("with estimates 8 times too high, three processes use 90 % of the tokens and are never refused", async (context) => {
  assert.ok(client.split("\n").length <= 40);
  const { run, usage } = await start(context);
  for (let index = 0; index < 3; index++) run();
  await until(usage, ({ used, offered }) => used >= 0.9 * offered);
  // Time for clients without a limit to use up the rest.
  await sleep(1000);
  const { refused } = await usage();
  assert.equal(refused, 0);
});

test("after one 429 all processes pause", async (context) => {
  const { api, run, usage } = await start(context);
  await fetch(`${api}/overload`, { method: "POST", body: JSON.stringify({ retry_after: 3600 }) });
  for (const errors of await Promise.all([run(), run(), run()])) assert.match(errors, /no permits for 3[56]\d\d s/);
  assert.equal((await usage()).refused, 1);
});
