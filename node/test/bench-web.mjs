// Measures what a limit adds to a request of Express and Fastify, beside none and beside the limiters that are usual
// there.
//
// Each server is a process of its own. They take turns in short rounds, and what counts is the processor time of the
// server for each request, so that other programs on the machine matter little.
import fastifyRateLimit from "@fastify/rate-limit";
import express from "express";
import { rateLimit as expressRateLimit } from "express-rate-limit";
import Fastify from "fastify";
import { fork } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { fileURLToPath } from "node:url";
import { rateLimit as onExpress } from "ratelimit-rs/express";
import { rateLimit as onFastify } from "ratelimit-rs/fastify";
import { alternate, report } from "./bench-rounds.mjs";

const REQUESTS = 10_000;
const CONNECTIONS = 20;

const LIMIT = 1_000_000_000;
const servers = {
  "express-none": () => expressWith(),
  "express-ours": () => expressWith(onExpress(`${LIMIT}/hour`)),
  "express-theirs": () =>
    expressWith(expressRateLimit({ windowMs: 3_600_000, limit: LIMIT, standardHeaders: "draft-8", legacyHeaders: false })),
  "fastify-none": () => fastifyWith(),
  "fastify-ours": () => fastifyWith(onFastify, { limit: `${LIMIT}/hour` }),
  "fastify-theirs": () => fastifyWith(fastifyRateLimit, { max: LIMIT, timeWindow: 3_600_000 }),
};

async function expressWith(...limits) {
  const app = express();
  app.use(...limits, (_, response) => response.end("hello"));
  const server = app.listen(0, "127.0.0.1");
  await once(server, "listening");
  return server;
}

async function fastifyWith(...limit) {
  const app = Fastify();
  if (limit.length > 0) await app.register(...limit);
  app.get("/", (_, reply) => reply.send("hello"));
  await app.listen({ port: 0, host: "127.0.0.1" });
  return app.server;
}

/** Runs a server, and tells its processor time when it is asked. */
async function serve(name) {
  const server = await servers[name]();
  process.on("message", () => {
    const { user, system } = process.cpuUsage();
    process.send(user + system);
  });
  process.on("disconnect", () => process.exit());
  process.send(server.address().port);
}

/** Sends requests over kept connections, on each the next when the last is answered. */
async function load(port) {
  const request = "GET / HTTP/1.1\r\nhost: localhost\r\naccept: */*\r\n\r\n";
  await Promise.all(Array.from({ length: CONNECTIONS }, async () => {
    const socket = connect(port, "127.0.0.1").setNoDelay();
    let left = REQUESTS / CONNECTIONS;
    socket.on("data", () => (left-- > 1 ? socket.write(request) : socket.end()));
    socket.write(request);
    await once(socket, "close");
  }));
}

/** Returns the seconds of a server's processor time for each request. */
async function measure({ server, port }) {
  const usage = async () => {
    server.send("usage");
    return (await once(server, "message"))[0];
  };
  const before = await usage();
  await load(port);
  return ((await usage()) - before) / 1e6 / REQUESTS;
}

async function compare(framework, beside) {
  const all = await Promise.all(["none", "ours", "theirs"].map(async (kind) => {
    const server = fork(fileURLToPath(import.meta.url), ["--serve", `${framework.toLowerCase()}-${kind}`]);
    const [port] = await once(server, "message");
    return { server, port };
  }));
  for await (const [none, ours, theirs] of alternate(all.map((each) => () => measure(each)))) {
    report(`a whole ${framework} application`, beside, "s", ours - none, theirs - none);
    report(`a request to ${framework} without a limit`, "", "s", none);
  }
  all.forEach(({ server }) => server.disconnect());
}

if (process.argv[2] === "--serve") {
  await serve(process.argv[3]);
} else {
  await compare("Express", "express-rate-limit");
  await compare("Fastify", "@fastify/rate-limit");
}
