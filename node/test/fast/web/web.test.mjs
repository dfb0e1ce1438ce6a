// What every middleware does, in a real server, over sockets, beyond the table of tests/web.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { Agent, request as httpRequest } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { Limiter, onWarning } from "ratelimit-rs";
import { frameworks, start, statuses } from "../../support/servers.mjs";

const warnings = [];
onWarning((warning) => warnings.push(warning));

/** `fetch` handlers on Node.js do not know their client, so that all tests name the key. */
const key = () => "ada";

for (const name of Object.keys(frameworks)) {
  const each = (title, run) => test(`${name}: ${title}`, (context) => run((make) => start(context, name, make), context));
  const one = (limit, options, answer) => () => [{ path: "/", limits: [[limit, { key, ...options }]], answer }];

  each("exactly as many requests pass as the limit says, however many come at once", async (run) => {
    const limiter = new Limiter("sliding 100/day");
    const app = await run(one(limiter, { key: async () => "ada" }));
    const agent = new Agent({ keepAlive: true, maxSockets: 20 });
    const all = await Promise.all(Array.from({ length: 300 }, () => app.ask("/", { agent })));
    agent.destroy();
    assert.equal(all.filter(({ status }) => status === 200).length, 100);
    assert.deepEqual(limiter.stats(), { allowed: 100, denied: 200, saturated: 0, exceedsLimit: 0 });
  });

  each("HEAD has the fields and no body, allowed or refused", async (run) => {
    const app = await run(one("sliding 1/day", {}, () => ({ headers: { "content-length": "5" } })));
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
    const app = await run(one("sliding 9/day", {}, () => ({ body: parts })));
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
    const limiter = new Limiter("sliding 3/day");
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

  each("a handler that fails is answered with the fields, and what it took stays taken", async (run) => {
    const fail = () => { throw new Error("the handler failed"); };
    const app = await run(one("sliding 2/day", {}, fail));
    const { status, headers } = await app.ask("/");
    assert.equal(status, 500);
    if (name !== "fetch") assert.match(headers.ratelimit, /a=1/);
    assert.deepEqual(await statuses(app, "/", 2), [500, 429]);
  });
}

test("a worker of node:cluster reports once that each process counts for itself", () => {
  const program = `
    import cluster from "node:cluster";
    import { onWarning } from "ratelimit-rs";
    import { rateLimit } from "ratelimit-rs/express";
    onWarning(({ code, message }) => code === "native_unavailable" || console.log(cluster.isWorker, code, message.includes("a path")));
    rateLimit("0/day");
    if (cluster.isWorker) console.log("a limit of zero does not warn");
    rateLimit("1/s");
    rateLimit("1/s");
    if (cluster.isPrimary) cluster.fork();
    else process.disconnect();
  `;
  const file = join(import.meta.dirname, "../../node_modules/.cluster.mjs");
  writeFileSync(file, program);
  try {
    // The file store needs the addon and Linux.
    for (const [options, advisesPath] of [[[], process.platform === "linux"], [["--no-addons"], false]]) {
      const said = execFileSync(process.execPath, [...options, file], { encoding: "utf8" });
      assert.equal(said, `a limit of zero does not warn\ntrue split_over_workers ${advisesPath}\n`);
    }
  } finally {
    rmSync(file);
  }
});
