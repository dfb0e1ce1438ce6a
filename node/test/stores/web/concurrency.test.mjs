// Concurrency limits in middleware, with real servers and clients that disconnect.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, get, globalAgent, ServerResponse } from "node:http";
import { connect } from "node:net";
import { pipeline } from "node:stream/promises";
import { describe, mock, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import Express from "express";
import Fastify from "fastify";
import { Limiter, onWarning } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import * as express from "ratelimit-rs/express";
import * as fastify from "ratelimit-rs/fastify";
import { rateLimit } from "ratelimit-rs/fetch";
import * as next from "ratelimit-rs/next";
import { until } from "../../support/programs.mjs";
import { startRedis } from "../../support/redis.mjs";
import { frameworks, served, start, statuses } from "../../support/servers.mjs";

onWarning(() => {});
// Frameworks log the errors of handlers.
mock.method(console, "error", () => {});
// Loading the frameworks can block the process for longer than a server keeps an idle connection.
globalAgent.keepAlive = false;
const key = () => "a";
const request = () => new Request("http://localhost/");
const holds = (jobs, wanted) =>
  until(
    () => jobs.inFlight("a"),
    (count) => count === wanted,
  );
const open = ({ port }, path) => get({ host: "127.0.0.1", port, path, agent: false }).on("error", () => {});

/** Disconnects, and gives the server time to release the place too early. */
function leave(client) {
  client.destroy();
  return sleep(150);
}

function latch() {
  let lift;
  return Object.assign(
    new Promise((resolve) => {
      lift = resolve;
    }),
    { lift },
  );
}

async function* endless() {
  for (;;) yield await sleep(5, Buffer.alloc(4096));
}

describe("a place", { concurrency: true }, () => {
  for (const name of Object.keys(frameworks)) {
    test(`in ${name} is held until the handler and the body have ended`, async (context) => {
      const [jobs, work] = [concurrency(1), latch()];
      const limit = [jobs, { key, name: "jobs" }];
      const app = await start(context, name, () => [
        { path: "/", limits: [limit] },
        { path: "/plan", limits: [[() => jobs.withLimit(2), { key }]] },
        { path: "/slow", limits: [limit], answer: () => work },
        { path: "/stream", limits: [["99/day", { key }], limit], answer: () => ({ body: endless }) },
        { path: "/inner", limits: [limit, ["0/day", { key }]] },
        { path: "/throws", limits: [limit], answer: () => Promise.reject(new Error("expected")) },
      ]);
      const { headers, body } = await app.ask("/");
      assert.deepEqual([headers["ratelimit-policy"], body], ['"jobs";q=1;qu="concurrent-requests"', "hello"]);
      assert.deepEqual(await statuses(app, "/", 2, { method: "HEAD" }), [200, 200]);
      assert.deepEqual(await statuses(app, "/inner", 1), [429]);
      assert.deepEqual(await statuses(app, "/throws", 2), [500, 500]);

      await holds(jobs, 0);
      const slow = open(app, "/slow");
      await holds(jobs, 1);
      await leave(slow);
      assert.deepEqual([(await app.ask("/")).status, (await app.ask("/plan")).status], [429, 200]);
      work.lift({ body: endless });
      await holds(jobs, 0);

      const stream = open(app, "/stream");
      await once(stream, "response");
      assert.equal((await app.ask("/")).status, 429);
      stream.destroy();
      await holds(jobs, 0);
    });
  }
});

describe("a client that leaves before its handler starts", { concurrency: true }, () => {
  for (const name of Object.keys(frameworks).filter((name) => !["Hono", "fetch"].includes(name))) {
    for (const [when, limitsOf, calls] of [
      ["during the acquire", (jobs, slow) => [[jobs, slow]], 0],
      [
        "during an inner limit",
        (jobs, slow) => [
          [jobs, { key }],
          ["9/day", slow],
        ],
        0,
      ],
      ["during a dry run", (jobs, slow) => [[jobs, { ...slow, dryRun: true }]], 1],
    ]) {
      test(`${when} keeps no place in ${name}`, async (context) => {
        const [jobs, entered, work, answer] = [concurrency(1), latch(), latch(), mock.fn()];
        const limits = limitsOf(jobs, { key: ({ socket }) => entered.lift(socket) ?? work });
        const client = open(await start(context, name, () => [{ path: "/", limits, answer }]), "/");
        const socket = await entered;
        client.destroy();
        await new Promise((resolve) => socket.once("close", resolve));
        work.lift("a");
        await until(() => jobs.stats().allowed, Boolean);
        await holds(jobs, 0);
        assert.deepEqual([jobs.stats().allowed, answer.mock.callCount()], [1, calls]);
      });
    }
  }
});

test("streams keep their places while Redis is stopped", async (context) => {
  const { url, server } = await startRedis();
  context.after(() => server.kill("SIGKILL"));
  const apps = await Promise.all(
    Object.keys(frameworks).map(async (name) => {
      const jobs = concurrency(1, { name, store: url, leaseMs: 1000, deadlineMs: 200 });
      const app = await start(context, name, () => [
        { path: "/", limits: [[jobs, { key }]], answer: () => ({ body: endless }) },
      ]);
      return { jobs, app };
    }),
  );
  // Loading a framework can block the process for a whole lease, so no request starts before that.
  const all = await Promise.all(
    apps.map(async ({ jobs, app }) => {
      const client = open(app, "/");
      assert.equal((await once(client, "response"))[0].statusCode, 200);
      return { jobs, app, client };
    }),
  );
  server.kill("SIGSTOP");
  const later = await Promise.all(
    all.map(async ({ jobs, app, client }) => {
      assert.equal((await app.ask("/")).status, 429);
      client.destroy();
      await holds(jobs, 0);
      const [response] = await once(open(app, "/"), "response");
      assert.equal(response.statusCode, 200);
      return response;
    }),
  );
  server.kill("SIGCONT");
  for (const [index, { jobs }] of all.entries()) {
    const attempt = () => jobs.run("a", () => ({ degraded: true })).catch(({ decision }) => decision);
    await until(attempt, ({ degraded }) => !degraded);
    later[index].destroy();
  }
  await Promise.all(all.map(({ jobs }) => holds(jobs, 0)));
});

describe("an Express handler that never calls end", { concurrency: true }, () => {
  async function* after(work) {
    await work;
    yield* endless();
  }
  const fail = (_, work) => work.then(() => Promise.reject(new Error("expected")));
  const close = (client) => client.end();
  for (const [style, handle, disconnect] of [
    ["pipes a generator", (response, work) => pipeline(after(work), response).catch(() => {}), close],
    ["destroys its response", (response, work) => work.then(() => response.destroy(new Error("expected")))],
    ["throws", fail],
    ["throws after a disconnect", fail, close],
    ["throws after a reset", fail, (client) => client.resetAndDestroy()],
    ["throws after a malformed request", fail, (client) => client.write("?\r\n")],
  ]) {
    test(`and ${style} holds its place until it ends`, async (context) => {
      const [jobs, work] = [concurrency(1), latch()];
      const app = Express().use(express.rateLimit(jobs, { key }), (_, response) => {
        response.write("a");
        return handle(response, work);
      });
      const client = connect((await served(context, createServer(app))).port, "127.0.0.1");
      client.write("GET / HTTP/1.1\r\nhost: localhost\r\n\r\n");
      await once(client, "data");
      disconnect?.(client);
      await sleep(250);
      assert.equal(await jobs.inFlight("a"), 1);
      work.lift();
      await holds(jobs, 0);
    });
  }
});

test("a WebSocket holds its place until it closes", async (context) => {
  const [jobs, app] = [concurrency(1), Fastify()];
  await app.register(fastify.rateLimit, { limit: jobs, key });
  await app.get("/", (_, reply) => void reply.hijack()).ready();
  // What @fastify/websocket does.
  app.server.on("upgrade", (request, socket) => {
    const response = new ServerResponse(request);
    response.assignSocket(socket.resume().on("end", () => socket.end()));
    app.routing(request, response);
  });
  const client = connect((await served(context, app.server)).port, "127.0.0.1");
  client.write("GET / HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n");
  await holds(jobs, 1);
  client.end();
  await holds(jobs, 0);
});

test("settle, refund and reset leave the place held", async () => {
  const jobs = concurrency(1);
  const limit = rateLimit(() => jobs, { key });
  for (const correct of [limit.settle, limit.refund, limit.reset]) {
    const handler = limit(async (request) => {
      await correct(request, 0);
      return Response.json(await jobs.inFlight("a"));
    });
    assert.equal(await (await handler(request())).json(), 1);
  }
});

test("a dry run warns if it takes enforced places", async (context) => {
  const codes = [];
  onWarning(({ code }) => codes.push(code));
  context.after(() => onWarning(() => {}));
  const [jobs, stored] = [concurrency(2), () => concurrency(2, { name: "dry", store: "memory://" })];
  for (const [tried, enforced, warns] of [
    [concurrency(1), jobs, false],
    [jobs.withLimit(1), jobs, true],
    [stored(), stored(), true],
  ]) {
    await rateLimit(tried, { key, dryRun: true })(rateLimit(enforced, { key })(() => new Response()))(request());
    assert.equal(codes.splice(0).includes("shared_counters"), warns);
  }
});

test("pipelined requests free their places after a disconnect", async (context) => {
  const [jobs, work] = [concurrency(3), latch()];
  const app = await start(context, "Express 5", () => [{ path: "/", limits: [[jobs, { key }]], answer: () => work }]);
  const client = connect(app.port, "127.0.0.1");
  client.write("GET / HTTP/1.1\r\nhost: localhost\r\n\r\n".repeat(3));
  await holds(jobs, 3);
  await leave(client);
  assert.equal(await jobs.inFlight("a"), 3);
  work.lift();
  await holds(jobs, 0);
});

for (const [style, handle] of Object.entries({
  "works on after sending": (reply, work) => reply.send("a") && work,
  "sends nothing": (_, work) => work,
  "sends from a callback": async (reply, work) => work.then(() => void reply.send("a")) && reply,
  "sends a web stream": (reply, work) => work.then(() => reply.send(ReadableStream.from(endless()))),
})) {
  test(`a Fastify handler that ${style} holds its place until it ends`, async (context) => {
    const [jobs, work, app, tokens] = [concurrency(1), latch(), Fastify(), new Limiter("bucket 9 + 1/day")];
    await app.register(fastify.rateLimit, { limit: tokens, key, name: "tokens" });
    app.get("/", { config: { rateLimit: { limit: jobs, key } } }, (request, reply) => {
      fastify.settle(request, 5);
      return handle(reply, work);
    });
    await app.ready();
    const client = open(await served(context, app.server), "/");
    await holds(jobs, 1);
    await leave(client);
    assert.deepEqual([await jobs.inFlight("a"), tokens.remaining("a")], [1, 4]);
    work.lift();
    await holds(jobs, 0);
  });
}

test("a Fetch body frees its place if it fails, or once its source is cancelled", async () => {
  const [jobs, work] = [concurrency(1), latch()];
  const respond = (source) => rateLimit(jobs, { key })(() => new Response(new ReadableStream(source)))(request());
  await assert.rejects((await respond({ pull: () => Promise.reject(new Error("failed")) })).text(), /failed/);
  const cancelled = (await respond({ cancel: () => work })).body.cancel();
  await sleep(1);
  assert.equal(await jobs.inFlight("a"), 1);
  work.lift();
  await cancelled;
  assert.equal(await jobs.inFlight("a"), 0);
});

test("a Fetch body that is not read frees its place, but one with a slow reader does not", async () => {
  const [jobs, slow] = [concurrency(1), concurrency(1)];
  const stream = await rateLimit(slow, { key })(() => new Response(ReadableStream.from(endless())))(request());
  const reader = stream.body.getReader();
  await reader.read();
  const response = await rateLimit(jobs, { key })(() => new Response("hello"))(request());
  await holds(jobs, 0);
  assert.deepEqual([await response.text(), await slow.inFlight("a")], ["hello", 1]);
  await reader.cancel();
});

test("denials match the vectors", async () => {
  const { cases } = JSON.parse(
    readFileSync(new URL("../../../../tests/vectors/concurrency-http-01-answers.json", import.meta.url)),
  );
  for (const {
    limits: [{ policies, names }],
    expect,
  } of cases) {
    const limited = rateLimit(concurrency(policies), { key, names })(() => new Response("hello"));
    const denial = (await Promise.all(Array.from({ length: policies + 1 }, () => limited(request())))).at(-1);
    assert.deepEqual(
      expect.fields.map(([name]) => [name, denial.headers.get(name)]),
      expect.fields,
    );
    assert.equal(await denial.text(), expect.refusal.body);
  }
});

test("options of rate limits and Next's middleware are errors", async () => {
  const jobs = concurrency(1);
  for (const [name, value] of Object.entries({ cost: 2, refundIf: [[200, 299]], lockoutMs: 5 })) {
    const message = `${name} does not apply to a concurrency limit; leave it out`;
    assert.throws(() => rateLimit(jobs, { key, [name]: value }), { message });
    await assert.rejects(rateLimit(() => jobs, { key, [name]: value })(assert.fail)(request()), { message });
  }
  assert.throws(() => next.rateLimit(jobs, { key })(), /Next's middleware/);
  await assert.rejects(next.rateLimit(() => jobs, { key })()(request()), /Next's middleware/);
  assert.equal(await (await next.rateLimit(jobs, { key })(() => new Response("route"))(request())).text(), "route");
});
