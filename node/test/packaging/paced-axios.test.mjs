// examples/pacing/axios.ts, on the real library.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createReadStream, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { Agent } from "node:http";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import axios from "axios";
import { transformSync } from "esbuild";
import { Limiter, ManualClock, pacedFetch, RateLimited, shared } from "ratelimit-rs";
import { changed, readExample } from "../support/manual.mjs";
import { startApi } from "../support/paced-api.mjs";
import { startRedis } from "../support/redis.mjs";
import { deadlineMs } from "../support/time.mjs";

const EXAMPLE = readExample("pacing/axios.ts");
// Requests go straight to the test's server, whatever proxy the environment names.
axios.defaults.proxy = false;

// Inside node_modules, so that the example finds the installed packages.
const directory = mkdtempSync(join(import.meta.dirname, "node_modules/.paced-axios-"));
after(() => rmSync(directory, { recursive: true }));

/** Returns the example's client, with this limiter as its `calls`. */
async function pacedAxios(limiter) {
  const file = join(directory, `${randomUUID()}.mjs`);
  const { code } = transformSync(changed(EXAMPLE, "const calls", "let calls"), { loader: "ts" });
  writeFileSync(file, `${code}\nexport const use = (limiter) => ((calls = limiter), api);`);
  const { use } = await import(pathToFileURL(file));
  return use(limiter);
}

const frozenLimiter = (limit) => new Limiter(limit, { clock: new ManualClock(0) });

/** Makes each `consume` wait for the result of `wait` first. */
function delayPermits(context, limiter, wait) {
  const consume = limiter.consume.bind(limiter);
  context.mock.method(limiter, "consume", (...given) => wait().then(() => consume(...given)));
}

test("all hosts share one limit, and a denied request is not sent", async (context) => {
  const [first, second] = [await startApi(context), await startApi(context)];
  const client = await pacedAxios(frozenLimiter("sliding 1/day"));
  await client.get(first.url);
  await assert.rejects(client.get(second.url), RateLimited);
  assert.deepEqual([first.heads.length, second.heads.length], [1, 0]);
});

test("forms, proxies and agents work as without pacing", async (context) => {
  const api = await startApi(context);
  const client = await pacedAxios(frozenLimiter("sliding 9/day"));
  await client.postForm(api.url, { name: "ada" });
  assert.match(api.bodies[0], /name="name"\r\n\r\nada\r\n/);

  const target = await startApi(context);
  await client.get(target.url, { proxy: { protocol: "http", host: "127.0.0.1", port: new URL(api.url).port } });
  assert.ok(api.heads[1].startsWith(`GET ${target.url}/ `), api.heads[1]);

  const httpAgent = new Agent();
  const { mock } = context.mock.method(httpAgent, "createConnection");
  await client.get(api.url, { httpAgent });
  assert.equal(mock.callCount(), 1);
});

for (const [status, retryAfter, pauseMs] of [
  [429, "1.5", 1500],
  [503, "3600", 60_000],
  [429, "Tue, 14 Nov 2023 22:13:20 GMT", 0],
  [429, undefined, 0],
]) {
  test(`a ${status} with the Retry-After ${retryAfter} pauses for ${pauseMs} ms, and reaches the caller`, async (context) => {
    const api = await startApi(context, [status, retryAfter && { "retry-after": retryAfter }]);
    const limiter = frozenLimiter("sliding 9/day");
    const client = await pacedAxios(limiter);
    await assert.rejects(client.get(api.url), { status });
    assert.equal(limiter.peek("api").retryAfterMs, pauseMs);
  });
}

test("a closed connection reaches the caller as axios's own error", async (context) => {
  const api = await startApi(context, [0]);
  const client = await pacedAxios(frozenLimiter("sliding 9/day"));
  await assert.rejects(client.get(api.url), { isAxiosError: true, code: "ECONNRESET" });
});

// An error that the example left uncaught would fail this test.
test("an upload stream's error during the wait rejects the request", async (context) => {
  const api = await startApi(context);
  const limiter = frozenLimiter("sliding 9/day");
  const client = await pacedAxios(limiter);
  const upload = createReadStream(join(directory, "missing"));
  // Not `once`, which would add the listener for errors that the example must add.
  delayPermits(context, limiter, () => new Promise((resolve) => upload.on("close", resolve)));
  await assert.rejects(client.put(api.url, upload), { code: "ENOENT" });
  assert.deepEqual(api.heads, []);
});

test("a request that is cancelled during the wait is not sent", async (context) => {
  const api = await startApi(context);
  const [controller, source] = [new AbortController(), axios.CancelToken.source()];
  for (const [options, cancel, remaining] of [
    [{ signal: controller.signal }, async () => controller.abort(), 9],
    [{ cancelToken: source.token }, async () => source.cancel(), 8],
  ]) {
    const limiter = frozenLimiter("sliding 9/day");
    const client = await pacedAxios(limiter);
    delayPermits(context, limiter, cancel);
    const httpAgent = new Agent();
    const { mock: connections } = context.mock.method(httpAgent, "createConnection");
    await assert.rejects(client.get(api.url, { ...options, httpAgent }), axios.isCancel);
    assert.deepEqual([connections.callCount(), limiter.remaining("api")], [0, remaining]);
  }
});

test("while Redis is down, requests are sent, and a 429 reaches the caller", async (context) => {
  const api = await startApi(context, [200], [429, { "retry-after": "60" }]);
  const redis = await startRedis();
  redis.server.kill("SIGKILL");
  await once(redis.server, "exit");
  const calls = shared("sliding 9/day", { name: "calls", store: redis.url, onStoreError: "local", deadlineMs });
  const client = await pacedAxios(calls);
  assert.equal((await client.get(api.url)).status, 200);
  await assert.rejects(client.get(api.url), { status: 429 });
});

test("the fetch adapter counts each host, but loses a form", async (context) => {
  const [first, second] = [await startApi(context), await startApi(context)];
  const paced = pacedFetch(frozenLimiter("sliding 1/day"), { timeoutMs: 0 });
  const [, advised] = /`(axios\.create.*?)`/.exec(EXAMPLE);
  const client = new Function("axios", "paced", `return ${advised}`)(axios, paced);
  await client.get(first.url);
  await assert.rejects(client.get(first.url), (error) => error.cause instanceof RateLimited);
  await client.postForm(second.url, { name: "ada" });
  assert.deepEqual(second.bodies, ["[object FormData]"]);
});
