// What every middleware does, in a real server, over sockets.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { Agent, request as httpRequest } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { Limiter, ManualClock, onWarning } from "ratelimit-rs";
import { frameworks, start } from "./servers.mjs";

const warnings = [];
onWarning((warning) => warnings.push(warning));

/** `fetch` handlers on Node.js do not know their client, so that all tests name the key. */
const key = () => "ada";
const statuses = async (app, path, count, options) => {
  const found = [];
  for (let index = 0; index < count; index++) found.push((await app.ask(path, options)).status);
  return found;
};
const ITEM = /^"site";a=(\d+);w=(\d+);r=\1;t=\2$/;

for (const name of Object.keys(frameworks)) {
  const each = (title, run) => test(`${name}: ${title}`, { timeout: 20_000 }, (context) => run((make) => start(context, name, make), context));
  const one = (limit, options, answer) => () => [{ path: "/", limits: [[limit, { key, ...options }]], answer }];

  each("a request is allowed with what is left, then refused with the wait", async (run) => {
    const app = await run(one(new Limiter("2/day", { clock: new ManualClock(0) }), { names: ["site"] }));
    for (const left of ["1", "0"]) {
      const { status, headers, body } = await app.ask("/");
      assert.deepEqual([status, body, headers["ratelimit-policy"]], [200, "hello", '"site";q=2;w=86400']);
      assert.deepEqual(headers.ratelimit.match(ITEM).slice(1), [left, "86400"]);
    }
    const { status, headers, body } = await app.ask("/");
    assert.deepEqual([status, headers["retry-after"], headers["content-type"]], [429, "86400", "application/problem+json"]);
    assert.equal(headers["content-length"], String(body.length));
    assert.deepEqual(JSON.parse(body)["violated-policies"], ["site"]);
  });

  each("exactly as many requests pass as the limit says, however many come at once", async (run) => {
    const limiter = new Limiter("100/day");
    const app = await run(one(limiter, { key: async () => "ada" }));
    const agent = new Agent({ keepAlive: true, maxSockets: 20 });
    const all = await Promise.all(Array.from({ length: 300 }, () => app.ask("/", { agent })));
    agent.destroy();
    assert.equal(all.filter(({ status }) => status === 200).length, 100);
    assert.deepEqual(limiter.stats(), { allowed: 100, denied: 200, saturated: 0, exceedsLimit: 0 });
  });

  each("HEAD has the fields and no body, allowed or refused", async (run) => {
    const app = await run(one("1/day", {}, () => ({ headers: { "content-length": "5" } })));
    const allowed = await app.ask("/", { method: "HEAD" });
    assert.deepEqual([allowed.status, allowed.headers["content-length"], allowed.body], [200, "5", ""]);
    assert.match(allowed.headers.ratelimit, /a=0/);
    const refused = await app.ask("/", { method: "HEAD" });
    const { body } = await app.ask("/");
    assert.deepEqual([refused.status, refused.headers["content-length"], refused.body], [429, String(body.length), ""]);
  });

  each("a stream begins before it ends, after the fields, which are there once", async (run) => {
    let goOn;
    const second = new Promise((resolve) => (goOn = resolve));
    async function* parts() {
      yield Buffer.from("one");
      await second;
      yield Buffer.from("two");
    }
    const app = await run(one("9/day", {}, () => ({ body: parts })));
    const request = httpRequest({ port: app.port }).end();
    const [response] = await once(request, "response");
    assert.equal(response.rawHeaders.filter((name) => name.toLowerCase() === "ratelimit").length, 1);
    const received = [];
    for await (const part of response) {
      received.push(String(part));
      goOn();
    }
    assert.deepEqual(received, ["one", "two"]);
  });

  each("a client that goes away leaves what was taken taken, and the server goes on", async (run) => {
    const limiter = new Limiter("3/day");
    let reached;
    const isReached = new Promise((resolve) => (reached = resolve));
    const never = () => (reached(), new Promise(() => {}));
    const app = await run(() => [
      { path: "/slow", limits: [[limiter, { key, refundIf: () => true }]], answer: never },
      { path: "/", limits: [[limiter, { key }]] },
    ]);
    const socket = connect(app.port, "127.0.0.1");
    socket.write("GET /slow HTTP/1.1\r\nhost: localhost\r\n\r\n");
    await isReached;
    socket.destroy();
    assert.deepEqual(await statuses(app, "/", 3), [200, 200, 429]);
  });

  each("a request costs what a number or a function says", async (run) => {
    const cost = ({ url = "", req }) => ((req?.url ?? url).includes("dear") ? 9 : 1);
    const app = await run(() => [
      { path: "/", limits: [["10/day", { key, cost: async (request) => cost(request) }]] },
      { path: "/five", limits: [["10/day", { key, cost: 5 }]] },
    ]);
    assert.deepEqual(await statuses(app, "/?dear", 2), [200, 429]);
    assert.deepEqual(await statuses(app, "/", 2), [200, 429]);
    assert.deepEqual(await statuses(app, "/five", 3), [200, 200, 429]);
  });

  each("only failures count where successes are refunded", async (run) => {
    const answer = (url) => ({ status: url.includes("wrong") ? 401 : 200 });
    const app = await run(one("2/day", { refundIf: (status) => status < 400 }, answer));
    assert.deepEqual(await statuses(app, "/", 5), [200, 200, 200, 200, 200]);
    assert.deepEqual(await statuses(app, "/?wrong", 3), [401, 401, 429]);
  });

  each("nested limits are all listed, and a refusal gives back what outer ones took", async (run) => {
    const outer = new Limiter("9/day");
    const app = await run(() => [{ path: "/", limits: [[outer, { key, names: ["site"] }], ["1/day", { key }]] }]);
    const allowed = await app.ask("/");
    assert.match(allowed.headers.ratelimit, /^"site";a=8.*, "default";a=0/);
    const refused = await app.ask("/");
    assert.equal(refused.status, 429);
    assert.match(refused.headers.ratelimit, /^"site";a=7.*, "default";a=0/);
    assert.equal(outer.remaining("ada"), 8);
  });

  each("an outer refusal ends it before an inner limit is asked", async (run) => {
    const inner = new Limiter("9/day");
    const app = await run(() => [{ path: "/", limits: [["1/day", { key }], [inner, { key }]] }]);
    assert.deepEqual(await statuses(app, "/", 3), [200, 429, 429]);
    assert.equal(inner.remaining("ada"), 8);
  });

  each("a preflight request takes nothing, unless it is to be counted", async (run) => {
    const app = await run(() => [
      { path: "/", limits: [["1/day", { key }]] },
      { path: "/counted", limits: [["1/day", { key, countPreflight: true }]] },
    ]);
    const headers = [["origin", "https://example.com"], ["access-control-request-method", "POST"]];
    assert.deepEqual(await statuses(app, "/", 3, { method: "OPTIONS", headers }), [200, 200, 200]);
    assert.deepEqual(await statuses(app, "/", 2, { method: "OPTIONS" }), [200, 429], "another OPTIONS request counts");
    assert.deepEqual(await statuses(app, "/counted", 2, { method: "OPTIONS", headers }), [200, 429]);
  });

  each("a dry run lets everything pass, says nothing to the client and reports", async (run) => {
    warnings.length = 0;
    const app = await run(one("1/day", { dryRun: true }));
    assert.deepEqual(await statuses(app, "/", 3), [200, 200, 200]);
    assert.equal((await app.ask("/")).headers.ratelimit, undefined);
    assert.deepEqual(warnings.map(({ code }) => code), ["dry_run", "dry_run", "dry_run"]);
    assert.ok(!warnings.some(({ message }) => message.includes("ada")), "a key can be a secret");
  });

  each("a request without a key passes or is refused with 403, as the option says", async (run) => {
    warnings.length = 0;
    const app = await run(({ byHeader }) => [
      { path: "/", limits: [["1/day", { key: byHeader("X-Key") }]] },
      { path: "/strict", limits: [["1/day", { key: byHeader("X-Key"), onMissingKey: "deny" }]] },
    ]);
    assert.deepEqual(await statuses(app, "/", 3), [200, 200, 200]);
    assert.deepEqual(warnings.map(({ code }) => code), ["missing_key"], "it is reported once");
    assert.deepEqual(await statuses(app, "/", 2, { headers: [["x-key", "a"]] }), [200, 429]);
    const { status, headers } = await app.ask("/strict");
    assert.deepEqual([status, headers.ratelimit], [403, undefined]);
  });

  each("a function picks the limiter, and what is skipped is not limited", async (run) => {
    const paid = new Limiter("2/day");
    const has = (request, text) => (request.url ?? request.req.url).includes(text);
    const app = await run(() => [
      { path: "/", limits: [[(request) => (has(request, "paid") ? paid : null), { key }]] },
      { path: "/health", limits: [["1/day", { key, skip: async (request) => has(request, "live") }]] },
    ]);
    assert.deepEqual(await statuses(app, "/", 4), [200, 200, 200, 200]);
    assert.deepEqual(await statuses(app, "/?paid", 3), [200, 200, 429]);
    assert.deepEqual(await statuses(app, "/health?live", 3), [200, 200, 200]);
    assert.deepEqual(await statuses(app, "/health", 2), [200, 429]);
  });

  each("a handler that fails is answered with the fields, and what it took stays taken", async (run) => {
    const fail = () => { throw new Error("the handler failed"); };
    const app = await run(one("2/day", {}, fail));
    const { status, headers } = await app.ask("/");
    assert.equal(status, 500);
    if (name !== "fetch") assert.match(headers.ratelimit, /a=1/);
    assert.deepEqual(await statuses(app, "/", 2), [500, 429]);
  });

  each("a function for the key that fails is the application's own error", async (run) => {
    const app = await run(() => [
      { path: "/", limits: [["2/day", { key: () => { throw new Error("no session"); } }]] },
      { path: "/later", limits: [["2/day", { key: async () => { throw new Error("no session"); } }]] },
    ]);
    assert.deepEqual([(await app.ask("/")).status, (await app.ask("/later")).status], [500, 500]);
  });

  each("a wrong option is refused at start, with what to write", async (run) => {
    const wrong = (options, message) =>
      assert.rejects(run(({ byIp }) => [{ path: "/", limits: [["1/day", typeof options === "function" ? options(byIp) : { key, ...options }]] }]),
        (error) => error.code !== "ERR_ASSERTION" && message.test(error.message));
    await wrong({ keys: 1 }, /keys/);
    await wrong({ cost: 0 }, /cost is 0/);
    await wrong({ message: "slow down" }, /message is not an option here: write onDenied/);
    await wrong({ standardHeaders: "draft-7" }, /standardHeaders is "draft-7".*write fields/);
    await wrong({ refundIf: [[400, 200]] }, /refundIf/);
    await wrong((byIp) => ({ key: byIp({ ipv6Prefix: 129 }) }), /ipv6Prefix is 129/);
  });
}

test("a worker of node:cluster reports once that each process counts for itself", () => {
  const program = `
    import cluster from "node:cluster";
    import { onWarning } from "ratelimit-rs";
    import { rateLimit } from "ratelimit-rs/express";
    onWarning(({ code }) => console.log(cluster.isWorker, code));
    rateLimit("1/s");
    rateLimit("1/s");
    if (cluster.isPrimary) cluster.fork();
    else process.disconnect();
  `;
  const file = join(import.meta.dirname, "node_modules/.cluster.mjs");
  writeFileSync(file, program);
  try {
    assert.equal(execFileSync(process.execPath, [file], { encoding: "utf8" }), "true split_over_workers\n");
  } finally {
    rmSync(file);
  }
});

test("Fastify: a route has a limit of its own beside the plugin's, or no limit at all", async () => {
  const { default: Fastify } = await import("fastify");
  const { rateLimit } = await import("ratelimit-rs/fastify");
  const app = Fastify();
  await app.register(rateLimit, { limit: "4/day" });
  app.get("/own", { config: { rateLimit: "1/day" } }, async () => "hello");
  app.get("/health", { config: { rateLimit: false } }, async () => "hello");
  app.get("/", async () => "hello");
  const statuses = async (method, url, count) => {
    const all = [];
    for (let index = 0; index < count; index++) all.push((await app.inject({ method, url })).statusCode);
    return all;
  };
  assert.deepEqual(await statuses("HEAD", "/own", 1), [200]);
  assert.deepEqual(await statuses("GET", "/own", 1), [429], "HEAD and GET share the limit");
  assert.deepEqual(await statuses("GET", "/", 4), [200, 200, 200, 429], "the refused request took nothing");
  assert.deepEqual(await statuses("GET", "/health", 6), [200, 200, 200, 200, 200, 200]);
  await app.close();
});
