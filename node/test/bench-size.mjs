// The size of a worker with one limit in memory: its minified code and its WebAssembly, gzipped.
import { build } from "esbuild";
import { gzipSync } from "node:zlib";
import { report } from "./bench-rounds.mjs";

const WORKERS = {
  "a worker with one limit in memory, gzipped": `import { Limiter } from "ratelimit-rs";
    const limiter = new Limiter("100/minute");
    export default { fetch: (request) => new Response(null, { status: limiter.allow(request.url) ? 200 : 429 }) };`,
  "the same with `ratelimit-rs/fetch`": `import { rateLimit } from "ratelimit-rs/fetch";
    export default { fetch: rateLimit("100/minute")(() => new Response("hello")) };`,
};

for (const [what, contents] of Object.entries(WORKERS)) {
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: import.meta.dirname },
    bundle: true, minify: true, format: "esm", conditions: ["workerd", "worker"], external: ["cloudflare:*", "node:*"],
    loader: { ".wasm": "copy" }, outdir: "worker", write: false,
  });
  report(what, "", "B", outputFiles.reduce((sum, file) => sum + gzipSync(file.contents).length, 0));
}
