// CPU time of a server for a whole request to a minimal application: with our middleware, and with another or none.
import assert from "node:assert";
import { fork } from "node:child_process";
import { on, once } from "node:events";
import { connect } from "node:net";
import { isWanted, report, round, ROUNDS } from "./rounds.mjs";

const LIMIT = 1_000_000_000;
const [POLICY, WINDOW_MS] = [`${LIMIT}/hour`, 3_600_000];
const REQUEST = "GET / HTTP/1.1\r\nhost: localhost\r\naccept: */*\r\n";
const FORWARDED_CLIENTS = 5000;
// Pipelined requests share their system calls, whose cost varies more than the middleware's.
const PIPELINED = 32;
const [WARM_UP_TURNS, TURNS, BATCHES] = [16, 8, 25];

/**
 * Each starts an application with the middleware of a package, or with none, and returns its server. A proxy is declared
 * as each package documents it: in our key, and for the others in the framework.
 */
const frameworks = {
  async Express(name, hasProxy) {
    const app = (await import("express")).default();
    if (name === "ours") {
      const { byIp, rateLimit } = await import("ratelimit-rs/express");
      app.use(rateLimit(POLICY, hasProxy ? { key: byIp({ trustedProxies: 1 }) } : {}));
    } else {
      if (hasProxy) app.set("trust proxy", 1);
      app.use((await import(name)).rateLimit({ windowMs: WINDOW_MS, limit: LIMIT, standardHeaders: "draft-8", legacyHeaders: false }));
    }
    app.get("/", (_, response) => response.send("hello"));
    const server = app.listen(0, "127.0.0.1");
    await once(server, "listening");
    return server;
  },
  async Fastify(name, hasProxy) {
    const app = (await import("fastify")).default(hasProxy && name !== "ours" ? { trustProxy: "127.0.0.1" } : {});
    if (name === "ours") {
      const { byIp, rateLimit } = await import("ratelimit-rs/fastify");
      await app.register(rateLimit, hasProxy ? { limit: POLICY, key: byIp({ trustedProxies: 1 }) } : { limit: POLICY });
    } else if (name !== "no limit") {
      await app.register((await import(name)).default, { max: LIMIT, timeWindow: WINDOW_MS });
    }
    app.get("/", async () => "hello");
    await app.listen({ port: 0, host: "127.0.0.1" });
    return app.server;
  },
};

/** Runs a server, and replies to each message with its CPU time in seconds. */
async function serve(framework, name, hasProxy) {
  const server = await frameworks[framework](name, hasProxy === "true");
  process.on("message", () => {
    const { user, system } = process.cpuUsage();
    process.send((user + system) / 1e6);
  });
  process.on("disconnect", () => process.exit());
  process.send(server.address().port);
}

function request(number, hasProxy) {
  if (!hasProxy) return `${REQUEST}\r\n`;
  const client = number % FORWARDED_CLIENTS;
  return `${REQUEST}x-forwarded-for: 198.18.${client >> 8}.${client & 255}\r\n\r\n`;
}

async function start(framework, name, hasProxy) {
  const server = fork(import.meta.filename, [framework, name, String(hasProxy)]);
  const [port] = await once(server, "message");
  const socket = connect(port, "127.0.0.1").setNoDelay().setEncoding("latin1");
  const chunks = on(socket, "data");
  const cpuSeconds = async () => {
    server.send("usage");
    return (await once(server, "message"))[0];
  };
  let sent = 0;
  const side = async () => {
    const began = await cpuSeconds();
    for (let batch = 0; batch < BATCHES; batch++) {
      socket.write(Array.from({ length: PIPELINED }, () => request(sent++, hasProxy)).join(""));
      let text = "";
      while (text.split("hello").length <= PIPELINED) {
        text += (await chunks.next()).value[0];
        assert.doesNotMatch(text, /HTTP\/1\.1 [^2]/);
      }
      assert.equal(/ratelimit/i.test(text), name !== "no limit");
      if (hasProxy && sent === PIPELINED) {
        assert(text.split(String(LIMIT - 1)).length > PIPELINED, `the clients share a counter in ${name}`);
      }
    }
    return ((await cpuSeconds()) - began) / BATCHES / PIPELINED;
  };
  const stop = () => {
    socket.destroy();
    server.disconnect();
    return once(server, "exit");
  };
  return { side, stop };
}

async function compare(framework, beside, { hasProxy = false } = {}) {
  const what = hasProxy ? `${framework} behind a proxy` : framework;
  if (!isWanted(what, beside)) return;
  for (let number = 0; number < ROUNDS; number++) {
    // New processes in each round: the compiler's choices change the result by several percent.
    const servers = await Promise.all([start(framework, "ours", hasProxy), start(framework, beside, hasProxy)]);
    const sides = servers.map(({ side }) => side);
    await round(sides, WARM_UP_TURNS);
    report(what, beside, "s", ...(await round(sides, TURNS)));
    await Promise.all(servers.map(({ stop }) => stop()));
  }
}

if (process.argv.length > 2) {
  await serve(...process.argv.slice(2));
} else {
  await compare("Express", "express-rate-limit");
  await compare("Express", "express-rate-limit", { hasProxy: true });
  await compare("Fastify", "@fastify/rate-limit");
  await compare("Fastify", "no limit");
  await compare("Fastify", "@fastify/rate-limit", { hasProxy: true });
}
