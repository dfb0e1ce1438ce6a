// A worker and the servers behind it share one limit in Redis. Needs Python's package.
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { startServer } from "../support/programs.mjs";
import { startFront } from "../support/redis-front.mjs";
import { startRedis } from "../support/redis.mjs";
import { target } from "../../build/system.mjs";
import { startWorker } from "./workerd.mjs";
import { deadlineMs } from "../support/time.mjs";

const WORKER = `
  import { Redis } from "@upstash/redis/cloudflare";
  import { env } from "cloudflare:workers";
  import { redisThrough } from "ratelimit-rs";
  import { byHeader, rateLimit } from "ratelimit-rs/fetch";
  const redis = new Redis(env.UPSTASH);
  const store = redisThrough((args) => redis.exec(args));
  const limited = rateLimit("sliding 100/day", { name: "api", store, deadlineMs: ${deadlineMs}, key: byHeader("x-user") });
  export default { fetch: limited(() => new Response()) };
`;

const NODE = `
  const { byHeader, rateLimit } = require("ratelimit-rs/express");
  const app = require("express")();
  app.use(rateLimit("sliding 100/day", { name: "api", store: process.env.REDIS_URL, deadlineMs: ${deadlineMs}, key: byHeader("x-user") }));
  app.get("/", (request, response) => response.end());
  const server = app.listen(0, "127.0.0.1", () => console.log("http://127.0.0.1:" + server.address().port));
`;

const PYTHON = `
import http.server, os, ratelimit, redis
client = redis.Redis.from_url(os.environ["REDIS_URL"])
limiter = ratelimit.shared("sliding 100/day", name="api", store=ratelimit.redis_through(client.execute_command), deadline_ms=${deadlineMs})

class Api(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response_only(200 if limiter.check(self.headers["x-user"]) else 429)
        self.end_headers()

server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Api)
print(f"http://127.0.0.1:{server.server_port}", flush=True)
server.serve_forever()
`;

test("a worker, a Node server and a Python server allow exactly one limit together", async (context) => {
  const redis = await startRedis();
  const front = await startFront(redis.url);
  context.after(() => {
    front.close();
    redis.server.kill();
  });
  const env = { REDIS_URL: redis.url };
  const worker = await startWorker(context, WORKER, { bindings: { UPSTASH: front.options } });
  const node = await startServer(context, process.execPath, ["-e", NODE], { env });
  const python = await startServer(context, join(target, "python/venv/bin/python"), ["-c", PYTHON], { env });
  const ada = { headers: { "x-user": "ada" } };
  const servers = [() => worker.fetch("/", ada), () => fetch(node, ada), () => fetch(python, ada)];
  const counts = { 200: 0, 429: 0 };
  for (let round = 0; round < 15; round++) {
    const responses = await Promise.all(servers.flatMap((ask) => Array.from({ length: 4 }, ask)));
    for (const { status } of responses) counts[status] += 1;
  }
  assert.deepEqual(counts, { 200: 100, 429: 80 });
});
