// Each example runs, and limits as it says.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { startWorker } from "./workerd.mjs";
import { addLongDeadlines } from "../support/time.mjs";

const modules = join(import.meta.dirname, "node_modules");
// Where the packages of the examples are installed.
const folder = join(modules, ".examples");
cpSync(join(import.meta.dirname, "../../../examples"), folder, { recursive: true });
after(() => rmSync(folder, { recursive: true, force: true }));

const read = (file) => readFileSync(join(folder, file), "utf8");

/** Checks the limit of a route, and that of the site. tests/logins has the logins. */
async function expectLimits(ask, method, path, limit) {
  const statuses = [];
  for (let call = 0; call <= limit; call++) statuses.push((await ask(path, { method })).status);
  assert.deepEqual(statuses, [...Array(limit).fill(200), 429]);
  const { headers } = await ask("/", {});
  assert.match(headers.get("ratelimit"), /^"site";a=\d+;/);
}

const ROUTES = { express: ["POST", "/reports", 5], fastify: ["GET", "/search", 10], hono: ["GET", "/search", 10] };

for (const [name, route] of Object.entries(ROUTES)) {
  test(`the example for ${name} limits a route and the site`, async () => {
    // No bucket may refill during the test.
    writeFileSync(join(folder, name, "server.js"), read(`${name}/server.js`).replace("1/s", "1/day"));
    const env = { ...process.env, PORT: "0" };
    const server = spawn(process.execPath, ["server.js"], { cwd: join(folder, name), env, stdio: ["ignore", "pipe", "inherit"] });
    try {
      const [line] = await once(createInterface(server.stdout), "line");
      const address = line.replace("listening on ", "");
      await expectLimits((path, options) => fetch(address + path, options), ...route);
    } finally {
      server.kill();
    }
  });
}

test("the example for a worker limits a route and the site", async (context) => {
  await expectLimits((await startWorker(context, read("worker/worker.js"))).fetch, "POST", "/reports", 5);
});

test("the example for Durable Objects goes on counting after a restart", async (context) => {
  const [, binding, className] = /name = "(.*)"\s+class_name = "(.*)"/.exec(read("durable-object/wrangler.toml"));
  const worker = await startWorker(context, addLongDeadlines(read("durable-object/worker.js")), {
    durableObjects: { [binding]: { className, useSQLite: true } }, resourcePersistencePath: join(folder, "objects"),
  });
  const ask = async (client = "192.0.2.1") => (await worker.fetch("/", { headers: { "cf-connecting-ip": client } })).status;
  assert.deepEqual([await ask(), await ask(), await ask()], [200, 200, 200]);
  await worker.restart();
  assert.deepEqual([await ask(), await ask(), await ask(), await ask("192.0.2.2")], [200, 200, 429, 200]);
});
