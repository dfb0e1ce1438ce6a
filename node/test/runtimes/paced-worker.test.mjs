// `pacedFetch` in workerd. Its header parser is a WebAssembly part that no other worker loads.
import assert from "node:assert/strict";
import { test } from "node:test";
import { bundleWorker, startWorker } from "./workerd.mjs";

const PACED = `import { Limiter, pacedFetch } from "ratelimit-rs";
  const headers = { date: "Tue, 14 Nov 2023 22:13:20 GMT", ratelimit: '"day";r=0;t=600' };
  const paced = pacedFetch(new Limiter("5/minute"), { timeoutMs: 1000, key: "api", fetch: async () => new Response("", { headers }) });
  export default { fetch: () => paced("https://api.example.com").catch((error) => Response.json(error.decision)) };`;

const partsOf = async (program) => (await bundleWorker(program)).flatMap(({ path }) => /^(\w+)-.*\.wasm$/.exec(path)?.[1] ?? []);

test("a worker with pacedFetch pauses, and loads only the parser besides the limiter", async (context) => {
  const worker = await startWorker(context, PACED);
  assert.equal(await (await worker.fetch("/")).text(), "");
  assert.ok((await worker.json("/")).retryAfterMs > 500_000);
  assert.deepEqual((await partsOf(PACED)).toSorted(), ["pause", "ratelimit"]);
});

test("a worker can pass its own request as the options, and sends the same as with fetch", async (context) => {
  const program = `import { Limiter, pacedFetch } from "ratelimit-rs";
    const paced = pacedFetch(new Limiter("5/minute"), { timeoutMs: 1000, key: (request) => request.method });
    export default { fetch: (request) => (request.url.endsWith("paced") ? paced : fetch)("http://api.example/", request) };`;
  const outboundService = async (request) => new Response(JSON.stringify([request.method, [...request.headers], await request.text()]));
  const worker = await startWorker(context, program, { outboundService });
  const send = (path) => worker.json(path, { method: "PUT", body: "hello", headers: { "x-user": "ada" } });
  assert.deepEqual(await send("/paced"), await send("/plain"));
});

test("a worker with a middleware and stores does not load the parser", async () => {
  const parts = await partsOf(`export { rateLimit } from "ratelimit-rs/fetch"; export { redisThrough, shared } from "ratelimit-rs";`);
  assert.deepEqual([parts.includes("redis"), parts.includes("pause")], [true, false]);
});
