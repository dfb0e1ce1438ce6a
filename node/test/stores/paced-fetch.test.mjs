// `pacedFetch` in both builds, with a server on loopback.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { after, test } from "node:test";
import express from "express";
import { rateLimit } from "ratelimit-rs/express";
import { builds } from "../support/builds.mjs";
import { COMPLETION, startApi } from "../support/paced-api.mjs";
import { freePort } from "../support/ports.mjs";
import { startRedis } from "../support/redis.mjs";

const redis = await startRedis();
after(() => redis.server.kill("SIGKILL"));

const { cases } = JSON.parse(readFileSync(new URL("../../../tests/vectors/pause-01-responses.json", import.meta.url), "utf8"));
const content = ({ text, hex }) => text ?? Buffer.from(hex, "hex").toString("latin1");

for (const [build, { Limiter, ManualClock, RateLimited, onWarning, pacedFetch, shared }] of builds) {
  test(`${build}: the pauses are those of the model`, async (context) => {
    const now = context.mock.method(Date, "now");
    onWarning(() => {});
    assert.ok(cases.length > 100);
    for (const { name, status, headers, now_ms: nowMs, max_pause_ms: longestMs, backoff_ms: backoffMs, expect } of cases) {
      now.mock.mockImplementation(() => nowMs);
      const response = new Response(null, { status, headers: headers.map((header) => header.map(content)) });
      const [clock, replies] = [new ManualClock(), []];
      const limiter = new Limiter("99/day", { clock });
      const paced = pacedFetch(limiter, { timeoutMs: 0, maxPauseMs: Math.min(longestMs, 31_622_400_000), fetch: async () => replies.pop() });
      const send = (reply) => replies.push(reply) && paced("https://ada:pw@API.example/a");
      for (let ms = 1000; ms < backoffMs; clock.advance(ms), ms *= 2) await send(new Response(null, { status: 429 }));
      assert.equal(await send(response), response);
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

const { Limiter, ManualClock, RateLimited, onWarning, pacedFetch, shared } = builds[0][1];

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

test("the back-off doubles per key until a success, and once for requests in flight together", async () => {
  const clock = new ManualClock();
  const limiter = new Limiter("100/day", { clock });
  const paced = pacedFetch(limiter, { timeoutMs: 0, fetch: async (_, init) => new Response(null, init) });
  const steps = [
    [1000, 429], [2000, 429], [1000, 429, "b"], [0, 500], [4000, 429], [0, 200],
    [20, 429, "a", { "retry-after-ms": "20" }], [1000, 429],
  ];
  for (const [ms, status, host = "a", headers = {}] of steps) {
    await Promise.all([1, 2, 3].map(() => paced(`http://${host}`, { status, headers })));
    assert.equal(limiter.peek(`${host}:80`).retryAfterMs ?? 0, ms);
    clock.advance(ms);
  }
});

test("a long pause of the default key warns once, also after a request that costs 0", async () => {
  const messages = [];
  onWarning(({ message }) => messages.push(message));
  for (const [key, seconds] of [[undefined, 60], ["own", 62], [undefined, 61]]) {
    const fetch = async () => new Response(null, { status: 429, headers: { "retry-after": seconds } });
    const paced = pacedFetch(new Limiter("1/day"), { timeoutMs: 0, key, cost: () => 0, fetch });
    await paced("http://a"), await paced("http://a");
  }
  assert.match(messages.join("\n"), /^long_pause: .* a:80 for 61000 ms; set key .* maxPauseMs$/);
});

test("after a redirect, another host's 429 pauses only that host", async (context) => {
  const denial = [429, { "retry-after": "30" }];
  const files = await startApi(context, denial, denial);
  const api = await startApi(context, [302, { location: files.url }], [302, { location: files.url }], [302, { location: "/" }], denial);
  const limiter = new Limiter("9/day");
  const blocked = () => ["own", api.key, files.key].filter((key) => limiter.peek(key).blocked);
  await pacedFetch(limiter, { timeoutMs: 0, key: "own" })(api.url);
  assert.deepEqual(blocked(), []);
  await pacedFetch(limiter, { timeoutMs: 0 })(api.url);
  assert.deepEqual(blocked(), [files.key]);
  await pacedFetch(limiter, { timeoutMs: 0 })(api.url);
  assert.deepEqual(blocked(), [api.key, files.key]);
});

test("a redirect to HTTPS on the same host keeps the pause", async () => {
  const limiter = new Limiter("9/day");
  const fetch = async () => ({ status: 429, headers: new Headers({ "retry-after": "30" }), redirected: true, url: "https://a/" });
  await pacedFetch(limiter, { timeoutMs: 0, key: "own", fetch })("http://a/");
  assert.ok(limiter.peek("own").blocked);
});

test("a batch takes no permit until the caller has built it", async () => {
  const limiter = new Limiter("sliding 5/day");
  const paced = pacedFetch(limiter, { timeoutMs: 0, fetch: async () => new Response() });
  const batch = [paced("http://a"), paced("http://a")];
  assert.equal(limiter.remaining("a:80"), 5);
  await Promise.all(batch);
  assert.equal(limiter.remaining("a:80"), 3);
});

test("a denied Request keeps its body for another try", async (context) => {
  const [api, limiter] = [await startApi(context), new Limiter("5/day")];
  const [paced, request] = [pacedFetch(limiter, { timeoutMs: 0 }), new Request(api.url, { method: "POST", body: "once" })];
  limiter.block(api.key, { ms: 600_000 });
  await assert.rejects(paced(request), RateLimited);
  limiter.reset(api.key);
  await paced(request);
  assert.deepEqual(api.bodies, ["once"]);
});

test("each header format of our own middleware pauses our own client", async (context) => {
  const formats = [
    {}, { fields: "legacy" }, { standardHeaders: false, legacyHeaders: true },
    ...[true, "draft-6", "draft-7", "draft-8"].map((standardHeaders) => ({ standardHeaders })),
  ];
  const app = express();
  formats.forEach((format, path) => app.get(`/${path}`, rateLimit("sliding 1/hour", format), (_, response) => response.end()));
  const server = app.listen(0, "127.0.0.1");
  await once(server, "listening");
  context.after(() => server.close());
  for (const [path, format] of formats.entries()) {
    for (const status of [200, 429]) {
      const { headers } = await fetch(`http://127.0.0.1:${server.address().port}/${path}`);
      // A response can have several formats. Each must be enough alone.
      const groups = [/^ratelimit$/, /^ratelimit-re/, /^x-ratelimit-/, /^retry-after$/]
        .map((names) => [...headers].filter(([name]) => names.test(name)))
        .filter((group) => group.length > 0);
      assert.ok(groups.length > (status === 429 ? 1 : 0));
      for (const group of groups) {
        const limiter = new Limiter("5/day");
        await pacedFetch(limiter, { timeoutMs: 0, key: "a", fetch: async () => new Response(null, { status, headers: group }) })("http://a");
        assert.ok(limiter.peek("a").retryAfterMs > 3_000_000, JSON.stringify([format, status, group]));
      }
    }
  }
});
