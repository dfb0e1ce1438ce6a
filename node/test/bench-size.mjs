// The size of a worker with one limit in memory: its minified code and its WebAssembly, gzipped.
import { gzipSync } from "node:zlib";
import { report } from "./bench-rounds.mjs";
import { wasmModules } from "./wasm-parts.mjs";
import { bundleWorker } from "./workerd.mjs";

const LIMITER = `import { Limiter } from "ratelimit-rs";
  const limiter = new Limiter("100/minute");
  export default { fetch: (request) => new Response(null, { status: limiter.allow(request.url) ? 200 : 429 }) };`;
const MIDDLEWARE = `import { rateLimit } from "ratelimit-rs/fetch";
  export default { fetch: rateLimit("100/minute")(() => new Response("hello")) };`;

const bundle = (program, ...conditions) => bundleWorker(program, { conditions, minify: true });
const [code, ...usedParts] = await bundle(LIMITER);

for (const [what, modules] of [
  ["a worker with one limit in memory, gzipped", [code, ...usedParts]],
  ["the same with `ratelimit-rs/fetch`", await bundle(MIDDLEWARE)],
  ["the same with `ratelimit-rs/fetch` and the condition `ratelimit-memory`", await bundle(MIDDLEWARE, "ratelimit-memory")],
  ["one limit with all wasm files, which Wrangler uploads", [code, ...wasmModules.filter(({ path }) => path !== "command.wasm")]],
]) {
  report(what, "", "B", modules.reduce((sum, { contents }) => sum + gzipSync(contents).length, 0));
}
