// Measures a whole request to a minimal application with the documented middleware, beside the application alone. The
// applications are called without a server, so that sockets and HTTP parsing do not hide the middleware's cost.
import express from "express";
import { Hono } from "hono";
import { execFileSync } from "node:child_process";
import { IncomingMessage, ServerResponse } from "node:http";
import { rateLimit as onExpress } from "ratelimit-rs/express";
import { rateLimit as onHono } from "ratelimit-rs/hono";
import { compare, processorSeconds } from "./bench-rounds.mjs";

const REQUESTS = 20_000;
const HEADERS = {
  host: "example.com",
  "user-agent": "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
  accept: "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8",
  "accept-language": "en-US,en;q=0.5",
  "accept-encoding": "gzip, deflate, br",
  cookie: "session=0123456789abcdef",
};
const RAW_HEADERS = Object.entries(HEADERS).flat();
const SOCKETS = Array.from({ length: 250 }, (_, number) => ({ remoteAddress: `192.0.2.${number}` }));

/** The README's options, with a limit that is not reached. */
const LIMIT = ["sliding 100000/minute", { name: "api", store: "memory://", onStoreError: "local" }];

/** Each returns a function that sends one request, and resolves to the status and the `RateLimit` header. */
const apps = {
  Express(isLimited) {
    const app = express();
    if (isLimited) app.use(onExpress(...LIMIT));
    app.get("/", (request, response) => {
      response.send("hello");
      request.done([response.statusCode, response.getHeader("ratelimit")]);
    });
    return (socket) => new Promise((done) => {
      const request = new IncomingMessage(socket);
      Object.assign(request, { method: "GET", url: "/", headers: { ...HEADERS }, rawHeaders: RAW_HEADERS, done });
      app(request, new ServerResponse(request));
    });
  },
  Hono(isLimited) {
    const app = new Hono();
    if (isLimited) app.use(onHono(...LIMIT));
    app.get("/", (context) => context.text("hello"));
    return async (socket) => {
      const { status, headers } = await app.fetch(new Request("http://example.com/", { headers: HEADERS }), { incoming: { socket } });
      return [status, headers.get("ratelimit")];
    };
  },
};

function side(framework, isLimited) {
  const send = apps[framework](isLimited);
  return async () => {
    const seconds = await processorSeconds(async () => {
      for (let number = 0; number < REQUESTS; number++) {
        const [status, header] = await send(SOCKETS[number % SOCKETS.length]);
        if (status !== 200 || Boolean(header) !== isLimited) throw new Error(`${framework} sent ${status} with ${header}`);
        // Finalizers and the callbacks of streams run only between turns of the event loop.
        if (number % 100 === 0) await new Promise(setImmediate);
      }
    });
    return seconds / REQUESTS;
  };
}

const [, , framework] = process.argv;
if (framework !== undefined) {
  await compare(`a whole request to ${framework}, \`memory://\``, "no limit", side(framework, true), side(framework, false));
} else {
  // One process each, because the frameworks share the middleware's code, which a real service compiles for only one.
  for (const name of Object.keys(apps)) execFileSync(process.execPath, [import.meta.filename, name], { stdio: "inherit" });
}
