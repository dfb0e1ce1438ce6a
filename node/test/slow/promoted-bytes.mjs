// `promoted-bytes.mjs APPLICATION` prints how many bytes of each request V8 promotes to its old generation.
import assert from "node:assert/strict";
import { on, once } from "node:events";
import { createServer } from "node:http";
import { connect } from "node:net";
import { GCProfiler } from "node:v8";
import { concurrency } from "ratelimit-rs/concurrency";

const WARM_UP_REQUESTS = 500;
const MEASURED_REQUESTS = 1500;

async function onFastify(options, handler) {
  const { default: Fastify } = await import("fastify");
  const { rateLimit } = await import("ratelimit-rs/fastify");
  const app = await Fastify().register(rateLimit, options);
  await app.get("/", handler).ready();
  return app.server;
}

/** Runs the middleware for Express on a plain server, so that Express's own objects do not count. */
async function onNode(...limits) {
  const { rateLimit } = await import("ratelimit-rs/express");
  const handler = limits.reduceRight(
    (next, options) => {
      const limit = rateLimit(options);
      return (request, response) => limit(request, response, () => next(request, response));
    },
    (_, response) => response.end("hello"),
  );
  return createServer(handler);
}

/** Each has the status of its responses, and a function that creates its server. */
const APPLICATIONS = {
  "Fastify, onDenied": [429, () => onFastify({ limit: "0/day", onDenied: () => "slow down" }, assert.fail)],
  "Fastify, a concurrency limit": [200, () => onFastify({ limit: concurrency(9) }, async () => "hello")],
  "Express, onDenied and a rollback": [
    429,
    () => onNode({ limit: "9/day", name: "outer" }, { limit: "0/day", onDenied: (_, response) => response.end() }),
  ],
  "Express, a refund with a lockout": [200, () => onNode({ limit: "9/day", lockoutMs: 1000, refundIf: [[200, 200]] })],
};

const [status, create] = APPLICATIONS[process.argv[2]];
const server = await create();
server.keepAliveTimeout = 0;
await once(server.listen(0, "127.0.0.1"), "listening");
// A client of node:http would add its own garbage.
const socket = connect(server.address().port, "127.0.0.1").setEncoding("latin1");
const responses = on(socket, "data");

async function send(count) {
  for (let sent = 0; sent < count; sent++) {
    socket.write("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
    const [response] = (await responses.next()).value;
    assert.ok(response.startsWith(`HTTP/1.1 ${status} `), response);
  }
}

function oldBytes({ heapSpaceStatistics }) {
  return heapSpaceStatistics.find(({ spaceName }) => spaceName === "old_space").spaceUsedSize;
}

await send(WARM_UP_REQUESTS);
gc();
const profiler = new GCProfiler();
profiler.start();
await send(MEASURED_REQUESTS);
const scavenges = profiler.stop().statistics.filter(({ gcType }) => gcType === "Scavenge");
assert.ok(scavenges.length >= 2, "an object is promoted by its second scavenge");
let promoted = 0;
for (const { beforeGC, afterGC } of scavenges) promoted += Math.max(0, oldBytes(afterGC) - oldBytes(beforeGC));
console.log(String(Math.round(promoted / MEASURED_REQUESTS)));
socket.destroy();
server.close();
