// `pacedFetch` in both builds, with a server on loopback and OpenAI's SDK.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { after, test } from "node:test";
import { promisify } from "node:util";
import OpenAI from "openai";
import { builds } from "./builds.mjs";
import { blocksOf, programOf } from "./pages.mjs";
import { freePort, startRedis } from "./redis.mjs";

const redis = await startRedis();
after(() => redis.server.kill("SIGKILL"));

const COMPLETION = { choices: [{ message: { content: "hello" } }], usage: { total_tokens: 500 } };

/** Starts a server that sends these replies, each a status and headers, and then 200. It records the requests' bodies. */
async function startApi(context, ...replies) {
  const bodies = [];
  const server = createServer(async (request, response) => {
    bodies.push(await text(request));
    const [status, headers] = replies.shift() ?? [200];
    response.writeHead(status, { ...headers, "content-type": "application/json", connection: "close" });
    response.end(JSON.stringify(COMPLETION));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close());
  const key = `127.0.0.1:${server.address().port}`;
  return { key, url: `http://${key}`, bodies };
}

const { cases } = JSON.parse(readFileSync(new URL("../../tests/vectors/pause-01-responses.json", import.meta.url), "utf8"));
const content = ({ text, hex }) => text ?? Buffer.from(hex, "hex").toString("latin1");

for (const [build, { Limiter, ManualClock, RateLimited, onWarning, pacedFetch, shared }] of builds) {
  test(`${build}: the pauses are those of the model`, async (context) => {
    const now = context.mock.method(Date, "now");
    assert.ok(cases.length > 100);
    for (const { name, status, headers, now_ms: nowMs, max_pause_ms: longestMs, expect } of cases) {
      now.mock.mockImplementation(() => nowMs);
      const response = new Response(null, { status, headers: headers.map((header) => header.map(content)) });
      const limiter = new Limiter("2/day", { clock: new ManualClock() });
      const options = { timeoutMs: 0, maxPauseMs: Math.min(longestMs, 31_622_400_000), fetch: async () => response };
      assert.equal(await pacedFetch(limiter, options)("https://ada:pw@API.example/a"), response);
      assert.equal(limiter.peek("api.example:443").retryAfterMs ?? 0, expect.pause_ms, name);
    }
  });

  test(`${build}: a 429 is returned, the next request waits, and a denied one is not sent`, async (context) => {
    const api = await startApi(context, [429, { "retry-after": "0.2" }], [200, { ratelimit: '"day";r=0;t=999999' }]);
    const limiter = new Limiter("100/day");
    const paced = pacedFetch(limiter, { timeoutMs: 60_000 });
    assert.equal((await paced(api.url)).status, 429);
    assert.deepEqual(await (await paced(new URL(api.url))).json(), COMPLETION);
    const error = await paced(new Request(api.url)).catch((thrown) => thrown);
    assert.ok(error instanceof RateLimited && error.decision.retryAfterMs > 3e6 && error.decision.retryAfterMs <= 3.6e6);
    assert.match(String(error), /^RateLimited: denied: the limit is 100, try again in 3\d+/);
    assert.deepEqual([error.code, error.key, api.bodies.length], ["rate_limited", api.key, 2]);
    assert.equal(await (await paced("data:,free")).text(), "free");
    assert.equal(limiter.stats().allowed, 2);
  });

  test(`${build}: an aborted wait takes and sends nothing`, async (context) => {
    const api = await startApi(context);
    const limiter = new Limiter("sliding 1/day");
    const taken = limiter.check(api.key);
    const [paced, stop] = [pacedFetch(limiter, { timeoutMs: Infinity }), new AbortController()];
    const waiting = [paced(api.url, { signal: stop.signal }), paced(new Request(api.url, { signal: stop.signal }))];
    stop.abort("stopped");
    assert.deepEqual((await Promise.allSettled(waiting)).map(({ reason }) => reason), ["stopped", "stopped"]);
    limiter.refund(api.key, taken);
    assert.equal((await paced(api.url, { signal: null })).status, 200);
    assert.equal(api.bodies.length, 1);
  });

  test(`${build}: key and cost functions can read the request, and its body is still sent`, async (context) => {
    const api = await startApi(context);
    const limiter = new Limiter("sliding 100/day");
    const key = (request) => request.headers.get("x-user");
    const paced = pacedFetch(limiter, { timeoutMs: 0, key, cost: async (request) => 1 + (await request.text()).length });
    const init = (user, body) => ({ method: "POST", headers: { "x-user": user }, body, duplex: "half" });
    await paced(api.url, init("text", "12345"));
    await paced(new Request(api.url, init("request", new Blob(["123"]).stream())));
    await paced(api.url, init("stream", new Blob(["12"]).stream()));
    assert.deepEqual(api.bodies, ["12345", "123", "12"]);
    assert.deepEqual(["text", "request", "stream"].map((user) => limiter.remaining(user)), [94, 96, 99]);
  });

  test(`${build}: the response arrives if the store cannot block, with one warning`, async (context) => {
    const [api, codes] = [await startApi(context, [429], [429]), []];
    onWarning(({ code }) => codes.push(code));
    const paced = pacedFetch(shared("100/day", { name: "own", store: () => 1 }), { timeoutMs: 60_000 });
    assert.deepEqual([(await paced(api.url)).status, (await paced(api.url)).status], [429, 429]);
    assert.deepEqual(codes, ["pause_failed"]);
  });

  test(`${build}: a cost function that returns nothing is an error, and the request is not sent`, async (context) => {
    const api = await startApi(context);
    const paced = pacedFetch(new Limiter("5/s"), { timeoutMs: 0, cost: () => {} });
    await assert.rejects(paced(api.url), { message: /^cost is undefined, must be/ });
    assert.deepEqual(api.bodies, []);
  });

  test(`${build}: wrong options fail at once`, () => {
    const limiter = new Limiter("5/s");
    assert.throws(() => pacedFetch("5/s", { timeoutMs: 1 }), /limiter is "5\/s", must be a limiter/);
    assert.throws(() => pacedFetch(limiter, { timeout: 1 }), /unknown option timeout/);
    const wrong = { timeoutMs: [undefined, -1], key: [{}], cost: [0, 1.5, 2 ** 32], maxPauseMs: [-1, "5", 1e12], fetch: [5] };
    for (const [name, values] of Object.entries(wrong)) {
      for (const value of values) {
        assert.throws(() => pacedFetch(limiter, { timeoutMs: 1, [name]: value }), { message: new RegExp(`^${name} is .*, must `) });
      }
    }
  });
}

const { Limiter, RateLimited, pacedFetch, shared } = builds[0][1];

test("the result can replace the global fetch, and a redirect takes no second permit", async (context) => {
  const [api, limiter] = [await startApi(context, [302, { location: "/moved" }]), new Limiter("sliding 5/day")];
  context.mock.method(globalThis, "fetch", pacedFetch(limiter, { timeoutMs: 0 }));
  assert.ok((await fetch(api.url)).redirected);
  assert.equal(limiter.remaining(api.key), 4);
});

test("a pause reaches all who share the store, and holds in this process if the store is down", async (context) => {
  for (const store of [redis.url, `redis://127.0.0.1:${await freePort()}`]) {
    const api = await startApi(context, [429, { "retry-after": "600" }]);
    const open = () => pacedFetch(shared("100/day", { name: "paced", store, onStoreError: "local" }), { timeoutMs: 60_000 });
    const paced = open();
    assert.deepEqual(await (await paced(api.url)).json(), COMPLETION);
    await assert.rejects((store === redis.url ? open() : paced)(api.url), RateLimited);
  }
});

test("OpenAI's SDK retries a 429 through the limiter, and retries and wraps a denial", async (context) => {
  const [api, limiter] = [await startApi(context, [429, { "retry-after-ms": "20" }]), new Limiter("sliding 2/day")];
  const fetch = pacedFetch(limiter, { timeoutMs: 60_000 });
  const client = new OpenAI({ baseURL: api.url, apiKey: "mock", fetch, maxRetries: 1 });
  const create = () => client.chat.completions.create({ model: "mock", messages: [] });
  assert.equal((await create()).choices[0].message.content, "hello");
  await assert.rejects(create(), (error) => error instanceof OpenAI.APIConnectionError && error.cause instanceof RateLimited);
  assert.deepEqual([api.bodies.length, limiter.stats().denied], [2, 2]);
});

test("the guide settles a reply, and cancels after a denial", async (context) => {
  const api = await startApi(context, [200, { ratelimit: '"day";r=0;t=600' }]);
  const page = readFileSync(new URL("../../docs/guides/pacing.md", import.meta.url), "utf8")
    .replace("redis://127.0.0.1:6379", redis.url).replaceAll("500000/day", "9000 + 1/day");
  const program = `${programOf(blocksOf(page))}
    const client = pacedOpenAI({ baseURL: "${api.url}", apiKey: "mock", maxRetries: 0 });
    const ask = () => complete(client, "ada", "mock", "hi").catch((error) => error.cause.name);
    console.log(await ask(), await ask(), String(await budgets.remaining("ada")));`;
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program], { cwd: import.meta.dirname });
  assert.match(stdout, /^hello RateLimited 8500$/m);
});
