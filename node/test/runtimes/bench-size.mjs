// What an edge worker pays for the package: its size with esbuild and with Wrangler, and its cold start in workerd.
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { Miniflare } from "miniflare";
import { compare, isWanted, report } from "../bench-rounds.mjs";
import { bundleWorker } from "./workerd.mjs";

const EMPTY = `export default { fetch: () => new Response("hello") };`;
const LIMITER = `import { Limiter } from "ratelimit-rs";
  const limiter = new Limiter("100/minute");
  export default { fetch: (request) => new Response(null, { status: limiter.allow(request.url) ? 200 : 429 }) };`;
const MIDDLEWARE = `import { rateLimit } from "ratelimit-rs/fetch";
  export default { fetch: rateLimit("100/minute")(() => new Response("hello")) };`;

const WRANGLER = "wrangler@4.86.0";
const DATE = "2026-04-01";

const bundle = (program, ...conditions) => bundleWorker(program, { conditions, minify: true });

/** Returns the gzipped bytes that Wrangler would upload with its default settings. It contacts no server. */
function upload(program) {
  const cwd = mkdtempSync(join(tmpdir(), "ratelimit-wrangler-"));
  try {
    mkdirSync(join(cwd, "node_modules"));
    symlinkSync(join(import.meta.dirname, "../node_modules/ratelimit-rs"), join(cwd, "node_modules/ratelimit-rs"));
    writeFileSync(join(cwd, "worker.js"), program);
    const env = {
      ...process.env, WRANGLER_LOG_PATH: cwd,
      // The banner looks for a newer version.
      WRANGLER_HIDE_BANNER: "true", WRANGLER_SEND_METRICS: "false", WRANGLER_SEND_ERROR_REPORTS: "false",
    };
    const args = ["--yes", WRANGLER, "deploy", "worker.js", "--dry-run", "--name", "worker", "--compatibility-date", DATE];
    return Math.round(1024 * /gzip: ([\d.]+) KiB/.exec(execFileSync("npx", args, { cwd, env, encoding: "utf8" }))[1]);
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

const gzipped = async (...given) => (await bundle(...given)).reduce((sum, { contents }) => sum + gzipSync(contents).length, 0);

for (const [what, bytes] of [
  ["`Limiter`", () => gzipped(LIMITER)],
  ["middleware", () => gzipped(MIDDLEWARE)],
  ["middleware without stores", () => gzipped(MIDDLEWARE, "ratelimit-memory")],
  ["middleware, uploaded by Wrangler", () => upload(MIDDLEWARE)],
]) {
  if (isWanted(what, "")) report(what, "", "B", await bytes());
}

/** Starts the worker at the request's path in a new isolate, and sends it one request. */
const LOADER = `
  const bytesOf = (text) => Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));
  const prepared = {};
  export default {
    async fetch({ url }, { LOADER, WORKERS }) {
      const [name, id] = [new URL(url).pathname.slice(1), crypto.randomUUID()];
      prepared[name] ??= WORKERS[name].map(([path, text]) => [path, bytesOf(text)]);
      // V8 reuses the compiled code of equal modules, so each gets a custom section with a new name.
      const section = [0, id.length + 1, id.length, ...new TextEncoder().encode(id)];
      const modules = Object.fromEntries(prepared[name].map(([path, bytes]) => {
        if (!path.endsWith(".wasm")) return [path, { js: new TextDecoder().decode(bytes) }];
        const wasm = new Uint8Array(bytes.length + section.length);
        wasm.set(bytes), wasm.set(section, bytes.length);
        return [path, { wasm }];
      }));
      const worker = LOADER.get(id, () => ({ compatibilityDate: "${DATE}", mainModule: "worker.mjs", modules, globalOutbound: null }));
      return worker.getEntrypoint().fetch(url, { headers: { "cf-connecting-ip": "192.0.2.1" } });
    },
  };`;

const WORKERS = {};
for (const [name, program] of Object.entries({ EMPTY, MIDDLEWARE })) {
  WORKERS[name] = (await bundle(program)).map(({ path, contents }) => [path, Buffer.from(contents).toString("base64")]);
}
const miniflare = new Miniflare({
  modules: true, script: LOADER, bindings: { WORKERS }, workerLoaders: { LOADER: {} },
  compatibilityDate: DATE, host: "127.0.0.1", port: 0, cf: false,
});

const coldStart = (name) => async () => {
  const began = performance.now();
  const response = await miniflare.dispatchFetch(`http://worker/${name}`);
  const [seconds, text] = [(performance.now() - began) / 1000, await response.text()];
  if (!response.ok) throw new Error(text);
  return seconds;
};

try {
  await compare("middleware, cold start", "an empty worker", 10, () => [coldStart("MIDDLEWARE"), coldStart("EMPTY")]);
} finally {
  await miniflare.dispose();
}
