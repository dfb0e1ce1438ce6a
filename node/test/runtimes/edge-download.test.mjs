// Next's edge runtime hides Node.js, but has its `fetch`, whose downloads the garbage collector cancels.
import assert from "node:assert/strict";
import { test } from "node:test";
import { EdgeRuntime } from "edge-runtime";
import { build } from "esbuild";
import { collectGarbage } from "../support/garbage.mjs";
import { COMPLETION, startApi } from "../support/paced-api.mjs";
import { compiled, compileFor } from "../support/wasm-parts.mjs";

const PROGRAM = `
  import { Limiter } from "ratelimit-rs";
  import { rateLimit } from "ratelimit-rs/next";
  const local = new Limiter("5/day");
  const remote = { policies: local.policies, check: (...call) => local.check(...call), refund: collectGarbage };
  const limited = rateLimit(remote, { key: () => "ada", refundIf: () => true });
  const handler = limited(({ url }) => fetch(url).then(({ body }) => new Response(body)));
  addEventListener("fetch", (event) => event.respondWith(handler(event.request)));
`;

test("in Next's edge runtime, a download's stream outlasts a slow refund", async (context) => {
  const api = await startApi(context);
  const { outputFiles } = await build({
    stdin: { contents: PROGRAM, resolveDir: import.meta.dirname },
    bundle: true,
    write: false,
    conditions: ["edge-light", "import"],
    plugins: [compiled],
  });
  const runtime = new EdgeRuntime({ extend: (globals) => Object.assign(globals, { collectGarbage, fetch }) });
  compileFor(runtime);
  runtime.evaluate(outputFiles[0].text);
  const response = await runtime.dispatchFetch(api.url);
  assert.deepEqual([response.status, await response.text()], [200, JSON.stringify(COMPLETION)]);
});
