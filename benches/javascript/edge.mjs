// What an edge worker pays for the package: its size, and the time of a cold start and of a request in workerd.
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { bundleWorker, startMiniflare } from "../../node/test/runtimes/workerd.mjs";
import { compare, isWanted, report } from "./rounds.mjs";

const EMPTY = `export default { fetch: () => new Response("hello") };`;
const LIMITER = `import { Limiter } from "ratelimit-rs";
  const limiter = new Limiter("100/minute");
  export default { fetch: (request) => new Response(null, { status: limiter.allow(request.url) ? 200 : 429 }) };`;
const MIDDLEWARE = `import { rateLimit } from "ratelimit-rs/fetch";
  export default { fetch: rateLimit("1000000/minute")(() => new Response("hello")) };`;
const HEADERS = `export default { fetch(request) {
    const response = new Response("hello");
    response.headers.set("ratelimit", request.headers.get("cf-connecting-ip"));
    response.headers.set("ratelimit-policy", '"default";q=1000000;w=60');
    return response;
  } };`;

const APP = `import { Hono } from "hono";
  export default new Hono().use(limit).get("*", (context) => context.text("hello"));`;
const HONO = `import { rateLimit } from "ratelimit-rs/hono";
  const limit = rateLimit("1000000/minute"); ${APP}`;
// Its store starts a timer, which workerd allows only during a request.
const HONO_PEER = `import { rateLimiter } from "hono-rate-limiter";
  let created;
  const options = { limit: 1e6, standardHeaders: "draft-7", keyGenerator: ({ req }) => req.header("cf-connecting-ip") };
  const limit = (context, next) => (created ??= rateLimiter(options))(context, next); ${APP}`;

const CLIENT = `import { Redis } from "@upstash/redis/cloudflare";
  import { env } from "cloudflare:workers";
  const redis = Redis.fromEnv(env);`;
const REDIS = `${CLIENT} import { redisThrough, shared } from "ratelimit-rs";
  const limiter = shared("100/minute", { name: "site", store: redisThrough((args) => redis.exec(args)) });
  export default { fetch: async ({ url }) => Response.json(await limiter.check(url)) };`;
const REDIS_PEER = `${CLIENT} import { Ratelimit } from "@upstash/ratelimit";
  const limiter = new Ratelimit({ redis, limiter: Ratelimit.fixedWindow(100, "1 m") });
  export default { fetch: async ({ url }) => Response.json(await limiter.limit(url)) };`;

const WRANGLER = "wrangler@4.180.0";
const DATE = "2026-04-01";

const bundle = (program, ...conditions) =>
  bundleWorker(program, { conditions, minify: true, resolveDir: import.meta.dirname });

/** Returns the gzipped bytes that Wrangler would upload with its default settings. It contacts no server. */
function upload(program) {
  const cwd = mkdtempSync(join(tmpdir(), "ratelimit-wrangler-"));
  try {
    mkdirSync(join(cwd, "node_modules"));
    symlinkSync(
      join(import.meta.dirname, "../../node/test/node_modules/ratelimit-rs"),
      join(cwd, "node_modules/ratelimit-rs"),
    );
    writeFileSync(join(cwd, "worker.js"), program);
    const env = {
      ...process.env,
      WRANGLER_LOG_PATH: cwd,
      // The banner looks for a newer version.
      WRANGLER_HIDE_BANNER: "true",
      WRANGLER_SEND_METRICS: "false",
      WRANGLER_SEND_ERROR_REPORTS: "false",
    };
    const args = [
      "--yes",
      WRANGLER,
      "deploy",
      "worker.js",
      "--dry-run",
      "--name",
      "worker",
      "--compatibility-date",
      DATE,
    ];
    return Math.round(1024 * /gzip: ([\d.]+) KiB/.exec(execFileSync("npx", args, { cwd, env, encoding: "utf8" }))[1]);
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

const gzipped = async (...given) =>
  (await bundle(...given)).reduce((sum, { contents }) => sum + gzipSync(contents).length, 0);

for (const [what, bytes] of [
  ["`Limiter`", () => gzipped(LIMITER)],
  ["middleware", () => gzipped(MIDDLEWARE)],
  ["middleware without stores", () => gzipped(MIDDLEWARE, "ratelimit-memory")],
  ["middleware, uploaded by Wrangler", () => upload(MIDDLEWARE)],
]) {
  if (isWanted(what, "")) report(what, "", "B", await bytes());
}
for (const [what, beside, ours, theirs] of [
  ["Hono", "hono-rate-limiter", HONO, HONO_PEER],
  ["Redis over HTTP", "@upstash/ratelimit", REDIS, REDIS_PEER],
]) {
  if (isWanted(what, beside)) report(what, beside, "B", await gzipped(ours), await gzipped(theirs));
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

// A direct socket bypasses Miniflare's own worker, whose time would be added to both sides.
const common = { compatibilityDate: DATE, unsafeDirectSockets: [{ host: "127.0.0.1", port: 0 }] };
const [WORKERS, workers] = [{}, []];
for (const [name, program] of Object.entries({ EMPTY, HEADERS, MIDDLEWARE, HONO, HONO_PEER })) {
  const modules = await bundle(program);
  workers.push({ ...common, name, modules });
  WORKERS[name] = modules.map(({ path, contents }) => [path, Buffer.from(contents).toString("base64")]);
}
workers.push({
  ...common,
  name: "LOADER",
  modules: true,
  script: LOADER,
  bindings: { WORKERS },
  workerLoaders: { LOADER: {} },
});
const miniflare = startMiniflare({ workers });

const CLIENTS = 5000;

/** Pipelines requests from random clients to a worker, and returns the seconds for each. */
async function send(worker, path, count) {
  const { hostname, port } = await miniflare.unsafeGetDirectURL(worker);
  const requests = Array.from({ length: count }, () => Math.random() * CLIENTS)
    .map(
      (client) => `GET /${path} HTTP/1.1\r\nhost: a\r\ncf-connecting-ip: 198.18.${client >> 8}.${client & 255}\r\n\r\n`,
    )
    .join("");
  const [began, socket] = [performance.now(), connect(port, hostname)];
  socket.setTimeout(10_000, () => socket.end()).write(requests);
  let [rest, left] = ["", count];
  for await (const chunk of socket) {
    const responses = (rest + chunk).split("hello");
    rest = responses.pop();
    left -= responses.length;
    if (left === 0) return (performance.now() - began) / 1000 / count;
  }
  throw new Error(`${worker} has responded with ${rest}`);
}

const request = (name) => () => send(name, "", 200);
const coldStart = (name) => () => send("LOADER", name, 1);

try {
  await compare("middleware, whole request", "only its headers", 40, () => ["MIDDLEWARE", "HEADERS"].map(request));
  await compare("Hono, whole request", "hono-rate-limiter", 40, () => ["HONO", "HONO_PEER"].map(request));
  await compare("middleware, cold start", "an empty worker", 10, () => ["MIDDLEWARE", "EMPTY"].map(coldStart));
  await compare("Hono, cold start", "hono-rate-limiter", 10, () => ["HONO", "HONO_PEER"].map(coldStart));
} finally {
  await miniflare.dispose();
}
