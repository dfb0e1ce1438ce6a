// Each example runs, and limits as it says.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, rmSync } from "node:fs";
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

/** Logs in, rightly and wrongly: only failures count. */
async function expectLimits(ask) {
  const login = async (password) => (await ask("/login", {
    method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ password }),
  })).status;
  const statuses = [];
  for (const password of [...Array(7).fill("open sesame"), ...Array(6).fill("guess")]) statuses.push(await login(password));
  assert.deepEqual(statuses, [...Array(7).fill(200), ...Array(5).fill(401), 429]);
  const { headers } = await ask("/", {});
  assert.match(headers.get("ratelimit"), /^"site";a=\d+;/);
}

for (const name of ["express", "fastify", "hono"]) {
  test(`the example for ${name} counts failed logins only`, async () => {
    const env = { ...process.env, PORT: "0" };
    const server = spawn(process.execPath, ["server.js"], { cwd: join(folder, name), env, stdio: ["ignore", "pipe", "inherit"] });
    try {
      const [line] = await once(createInterface(server.stdout), "line");
      const address = line.replace("listening on ", "");
      await expectLimits((path, options) => fetch(address + path, options));
    } finally {
      server.kill();
    }
  });
}

const read = (file) => readFileSync(join(folder, file), "utf8");

test("the example for a worker counts failed logins only", async (context) => {
  await expectLimits((await startWorker(context, read("worker/worker.js"))).fetch);
});

test("the example for Durable Objects goes on counting after a restart", async (context) => {
  const [, binding, className] = /name = "(.*)"\s+class_name = "(.*)"/.exec(read("durable-object/wrangler.toml"));
  const worker = await startWorker(context, addLongDeadlines(read("durable-object/worker.js")), {
    durableObjects: { [binding]: { className, useSQLite: true } }, durableObjectsPersist: join(folder, "objects"),
  });
  const ask = async (client = "192.0.2.1") => (await worker.fetch("/", { headers: { "cf-connecting-ip": client } })).status;
  assert.deepEqual([await ask(), await ask(), await ask()], [200, 200, 200]);
  await worker.restart();
  assert.deepEqual([await ask(), await ask(), await ask(), await ask("192.0.2.2")], [200, 200, 429, 200]);
});
