// CPU time of a server for a whole request to a minimal application: with our middleware, and with another or none.
import assert from "node:assert";
import { createServer } from "node:http";
import { isWanted, report, round, ROUNDS } from "./rounds.mjs";
import { serve, start } from "./servers.mjs";

const LIMIT = 1_000_000_000;
const [POLICY, WINDOW_MS] = [`${LIMIT}/hour`, 3_600_000];
const REQUEST = "GET / HTTP/1.1\r\nhost: localhost\r\naccept: */*\r\n\r\n";
const [WARM_UP_TURNS, TURNS, BATCHES] = [16, 8, 25];

/** Each creates an application with the middleware of a package, or with none, and returns its server. */
const frameworks = {
  async Express(name) {
    const app = (await import("express")).default();
    if (name === "ours") {
      app.use((await import("ratelimit-rs/express")).rateLimit(POLICY));
    } else {
      app.use((await import(name)).rateLimit({ windowMs: WINDOW_MS, limit: LIMIT, standardHeaders: "draft-8", legacyHeaders: false }));
    }
    app.get("/", (_, response) => response.send("hello"));
    return createServer(app);
  },
  async Fastify(name) {
    const app = (await import("fastify")).default();
    if (name === "ours") {
      await app.register((await import("ratelimit-rs/fastify")).rateLimit, { limit: POLICY });
    } else if (name !== "no limit") {
      await app.register((await import(name)).default, { max: LIMIT, timeWindow: WINDOW_MS });
    }
    app.get("/", async () => "hello");
    await app.ready();
    return app.server;
  },
};

async function startSide(framework, name) {
  const { measure, stop } = await start(import.meta.filename, framework, name);
  const check = ({ status, head }) => assert(status === 200 && /ratelimit/i.test(head) === (name !== "no limit"), head);
  return { side: () => measure(BATCHES, () => REQUEST, check), stop };
}

async function compare(framework, beside) {
  if (!isWanted(framework, beside)) return;
  for (let number = 0; number < ROUNDS; number++) {
    // New processes in each round: the compiler's choices change the result by several percent.
    const servers = await Promise.all([startSide(framework, "ours"), startSide(framework, beside)]);
    const sides = servers.map(({ side }) => side);
    await round(sides, WARM_UP_TURNS);
    report(framework, beside, "s", ...(await round(sides, TURNS)));
    await Promise.all(servers.map(({ stop }) => stop()));
  }
}

if (process.argv.length > 2) {
  const [framework, name] = process.argv.slice(2);
  await serve(await frameworks[framework](name));
} else {
  await compare("Express", "express-rate-limit");
  await compare("Fastify", "@fastify/rate-limit");
  await compare("Fastify", "no limit");
}
