// A service of four worker processes that share a limit. It sends the statuses of 30 logins to the process above it.
import cluster from "node:cluster";
import { createServer, request } from "node:http";
import { Limiter, onWarning } from "ratelimit-rs";
import { rateLimit } from "ratelimit-rs/express";
import { deadlineMs } from "../../support/time.mjs";

const WORKERS = 4;

if (cluster.isPrimary) {
  const workers = Array.from({ length: WORKERS }, () => cluster.fork());
  const ports = await Promise.all(workers.map((worker) => new Promise((resolve) => worker.once("message", resolve))));
  const ask = (port) =>
    new Promise((resolve, reject) => {
      request({ port, agent: false }, (response) => resolve(response.resume().statusCode)).on("error", reject).end();
    });
  process.send(await Promise.all(Array.from({ length: 30 }, (_, login) => ask(ports[login % WORKERS]))));
  workers.forEach((worker) => worker.kill());
} else {
  const options = { path: process.argv[2], name: "login", deadlineMs };
  const limiter = new Limiter("sliding 5/day", options);
  // The workers do not count separately, so there is nothing to warn of.
  onWarning(({ message }) => {
    throw new Error(message);
  });
  const limit = rateLimit(limiter, { key: () => "ada" });
  const server = createServer((asked, response) => limit(asked, response, () => response.writeHead(200).end()));
  // Each worker has a port of its own, so each gets its part of the logins.
  server.listen({ port: 0, host: "127.0.0.1", exclusive: true }, () => process.send(server.address().port));
}
