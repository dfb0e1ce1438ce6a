// Concurrency limits in workerd, where timers and I/O belong to a request.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, get } from "node:http";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import Redis from "ioredis";
import { concurrency } from "ratelimit-rs/concurrency";
import { until } from "../support/programs.mjs";
import { startRedis } from "../support/redis.mjs";
import { served } from "../support/servers.mjs";
import { deadlineMs } from "../support/time.mjs";
import { bundleWorker, startWorker } from "./workerd.mjs";

const program = (store, { deadlineMs, leaseMs }) => `
  import { env } from "cloudflare:workers";
  import { onWarning, redisThrough } from "ratelimit-rs";
  import { concurrency } from "ratelimit-rs/concurrency";
  import { rateLimit } from "ratelimit-rs/fetch";
  import { advanceClocks } from "../support/worker-clock.mjs";
  export { RateLimitStore } from "ratelimit-rs/cloudflare";

  onWarning(() => {});
  async function send(command) {
    const { result, error } = await (await env.REDIS.fetch("http://redis/", { method: "POST", body: JSON.stringify(command) })).json();
    if (error) throw new Error(error);
    return result;
  }
  const options = { name: "jobs", store: ${store}, deadlineMs: ${deadlineMs} };
  const limits = [${leaseMs}, 3_600_000].map((leaseMs) => concurrency(1, { ...options, leaseMs }));
  const jobsOf = ({ url }) => limits[url.endsWith("?long") ? 1 : 0];
  const limited = rateLimit(jobsOf, { key: () => "a" });
  const pull = (controller) => scheduler.wait(20).then(() => controller.enqueue(new Uint8Array(4096)));
  const reject = ({ message }) => new Response(message, { status: 500 });
  let isWorking = false;
  const routes = {
    "/": limited(() => new Response("hello")),
    "/stream": limited(() => new Response(new ReadableStream({ pull }))),
    "/proxy": limited(() => fetch(env.UPSTREAM)),
    "/stall": async (request) => {
      const reader = (await routes["/stream"](request)).body.getReader();
      await reader.read();
      await reader.read();
      while ((await jobsOf(request).inFlight("a")) > 0) await scheduler.wait(50);
      return Response.json((await reader.read()).value.length);
    },
    "/slow": limited(async () => {
      isWorking = true;
      while (isWorking) await scheduler.wait(20);
      return new Response("hello");
    }),
    "/outlast-lease": () => Response.json(advanceClocks(${1.2 * leaseMs}) ?? null),
    "/working": () => Response.json(isWorking),
    "/finish": () => Response.json((isWorking = false)),
    "/count": async (request) => Response.json(await jobsOf(request).inFlight("a")),
    "/abandon": async (request) => Response.json((await jobsOf(request).hold("a")).decision.allowed),
    "/hold": async (request) => Response.json((await (await jobsOf(request).hold("a")).release()) ?? 1),
    "/reserve": (request) => jobsOf(request).reserve("a", { id: "ü" }).then(({ allowed }) => Response.json(allowed), reject),
    "/release": (request) => jobsOf(request).release("a", { id: "ü" }).then((result) => Response.json(result), reject),
    "/wait": (request) => jobsOf(request).run("a", () => scheduler.wait(20).then(() => Response.json(1)), { timeoutMs: 30_000 }),
  };
  export default { fetch: (request) => routes[new URL(request.url).pathname](request) };`;

async function start(context, store, { options, ...settings } = {}) {
  const worker = await startWorker(context, program(store, { deadlineMs, leaseMs: 300_000, ...options }), settings);
  const open = (path) => get(new URL(path, worker.url), { agent: false }).on("error", () => {});
  return {
    ...worker,
    open,
    respond: async (path) => (await once(open(path), "response"))[0].resume(),
    holds: (wanted, query = "") =>
      until(
        () => worker.json(`/count${query}`),
        (count) => count === wanted,
      ),
  };
}

/** The script's argument starts with the letter of its operation, which is D for a drop. */
const isRelease = (command) => command.at(-1).startsWith("D ");

/** Starts a worker over a Redis server. `isLost` picks the commands that fail before they reach it. */
async function startOverRedis(context, { isLost = () => false, ...options } = {}) {
  const { url, server } = await startRedis();
  const client = new Redis(url);
  context.after(() => {
    client.disconnect();
    server.kill("SIGKILL");
  });
  const forward = async (request) => {
    const command = await request.json();
    if (isLost(command)) return new Response(JSON.stringify({ error: "lost" }));
    const reply = await client.call(...command).then(
      (result) => ({ result }),
      ({ message }) => ({ error: message }),
    );
    return new Response(JSON.stringify(reply));
  };
  const worker = await start(context, "redisThrough(send)", { options, serviceBindings: { REDIS: forward } });
  const origin = concurrency(1, { name: "jobs", store: url, leaseMs: 3_600_000, deadlineMs });
  return { ...worker, client, server, origin };
}

const durableObjects = { LIMITS: { className: "RateLimitStore", useSQLite: true } };

describe("a worker", { concurrency: true }, () => {
  for (const store of ["undefined", "env.LIMITS"]) {
    test(`renews and releases in the store ${store}`, async (context) => {
      const { json, open, respond, holds } = await start(context, store, { durableObjects });
      // Only a release can free a long lease.
      assert.deepEqual(await Promise.all([1, 2, 3].map(() => json("/wait?long"))), [1, 1, 1]);
      await holds(0, "?long");

      const stream = await respond("/stream?long");
      // Only a renewal can keep the shorter lease.
      const short = await respond("/stream");
      await json("/outlast-lease");
      await holds(1);
      short.destroy();
      await holds(0);
      assert.equal((await respond("/?long")).statusCode, 429);
      stream.destroy();
      await holds(0, "?long");

      const slow = open("/slow?long");
      await until(() => json("/working"), Boolean);
      slow.destroy();
      await sleep(150);
      assert.equal((await respond("/?long")).statusCode, 429);
      await json("/finish");
      await holds(0, "?long");
    });
  }

  test("frees the place of a proxied stream whose client has left", async (context) => {
    const upstream = createServer(async (_, response) => {
      response.setHeader("content-type", "text/event-stream");
      // With much smaller events, workerd does cancel the body.
      while (!response.destroyed) response.write(await sleep(100, `data: ${"x".repeat(200)}\n\n`));
    });
    const { port } = await served(context, upstream);
    const bindings = { UPSTREAM: `http://127.0.0.1:${port}/` };
    const { respond, holds } = await start(context, "undefined", { bindings });
    const stream = await respond("/proxy?long");
    for (let events = 0; events < 3; events++) await once(stream, "data");
    stream.destroy();
    await holds(0, "?long");
  });

  test("takes the place of a stalled download, but not its body", async (context) => {
    const { json } = await start(context, "undefined");
    assert.equal(await json("/stall?long"), 4096);
  });

  test("counts its own live leases while Redis is stopped", async (context) => {
    const { json, respond, holds, client, server } = await startOverRedis(context, { deadlineMs: 1000, leaseMs: 1000 });
    const stream = await respond("/stream?long");
    await until(
      () => client.dbsize(),
      (keys) => keys > 0,
    );
    server.kill("SIGSTOP");
    assert.equal((await respond("/?long")).statusCode, 429);
    stream.destroy();
    await holds(0, "?long");
    assert.equal(await json("/abandon"), true);
    await holds(0);
    server.kill("SIGCONT");
    assert.equal(await json("/wait"), 1);
  });

  for (const path of ["/", "/wait", "/hold"]) {
    test(`resends a lost release after its response to ${path}`, async (context) => {
      let releases = 0;
      const isLost = (command) => isRelease(command) && ++releases <= 2;
      const { respond, origin } = await startOverRedis(context, { isLost });
      assert.equal((await respond(`${path}?long`)).statusCode, 200);
      await until(
        () => releases,
        (count) => count > 2,
      );
      await origin.run("a", () => {}, { timeoutMs: 60_000 });
    });
  }

  test("shares its reservations with an origin server", async (context) => {
    const { json, origin } = await startOverRedis(context);
    assert.equal(await json("/reserve?long"), true);
    await assert.rejects(origin.hold("a"), { name: "RateLimited" });
    await origin.release("a", { id: "ü" });
    assert.equal(await origin.inFlight("a"), 0);
    await origin.reserve("a", { id: "ü" });
    assert.equal(await json("/release?long"), true);
    assert.equal(await origin.inFlight("a"), 0);
  });

  test("keeps a reservation in memory beyond its request", async (context) => {
    const { json, respond } = await start(context, "undefined");
    assert.equal(await json("/reserve?long"), true);
    assert.deepEqual([(await respond("/?long")).statusCode, await json("/count?long")], [429, 1]);
    assert.equal(await json("/release?long"), true);
    assert.equal((await respond("/?long")).statusCode, 200);
  });

  test("rejects reservations in Durable Objects", async (context) => {
    const { json } = await start(context, "env.LIMITS", { durableObjects });
    for (const path of ["/reserve", "/release"]) await assert.rejects(json(path), /store has no lease IDs/);
  });

  test("without a concurrency limit has none of its code", async () => {
    const modules = await bundleWorker('export { shared } from "ratelimit-rs"; export * from "ratelimit-rs/hono";');
    assert.doesNotMatch(modules.map(({ path }) => path).join(), /concurrency/);
    assert.doesNotMatch(Buffer.from(modules[0].contents).toString(), /HeldLease|RequestLease|Renewal/);
  });
});
