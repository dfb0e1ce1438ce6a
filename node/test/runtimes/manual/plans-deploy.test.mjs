// The plans guide's program during a rolling deploy: an old and a new process serve one customer on one Redis.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, test } from "node:test";
import { changed, readManual } from "../../support/manual.mjs";
import { programOf } from "../../support/pages.mjs";
import { startRedis } from "../../support/redis.mjs";
import { ask } from "../../support/servers.mjs";
import { addLongDeadlines } from "../../support/time.mjs";

const ACME = { headers: [["x-api-key", "key-of-acme"]] };
const SERVE = `
app.get("/api", (_, response) => response.end());
app.get("/rate", async ({ user }, response) => response.json((await rate.usage(user.id))[0]));
const server = app.listen(0, "127.0.0.1", () => console.log(String(server.address().port)));
server.keepAliveTimeout = 0;
`;
const QUOTA = "rateLimit(({ user }) => quota";
const DAILY = `rateLimit(() => shared("100/365d", { name: "daily", store }).withLimits("2/365d"), { key }),`;

const redis = await startRedis();
after(() => redis.server.kill("SIGKILL"));

/** Starts a process with a plan, and returns its port. */
async function start(context, customer, [perMinute, perMonth, addedLimit = ""]) {
  let program = programOf(readManual("docs/guides/plans.md").blocks()) + SERVE;
  program = changed(program, "600, perMonth: 100_000", `${perMinute}, perMonth: ${perMonth}`);
  program = changed(program, QUOTA, `${addedLimit} ${QUOTA}`);
  program = changed(program, /\/minute/g, "/366d"); // Redis has its own clock, so the windows are long.
  program = changed(program, '"acme"', `"${customer}"`).replaceAll("redis://127.0.0.1:6379", redis.url);
  const options = { cwd: join(import.meta.dirname, ".."), stdio: ["ignore", "pipe", "inherit"] };
  const child = spawn(process.execPath, ["--input-type=module", "--eval", addLongDeadlines(program)], options);
  context.after(() => child.kill("SIGKILL"));
  for await (const port of createInterface(child.stdout)) return Number(port);
  assert.fail("the program did not start");
}

const used = async (port, path) => JSON.parse((await ask(port, path, ACME)).body).used;

for (const [change, oldPlan, newPlan, expected] of [
  ["raising the rate", [5, 100], [7, 100], [3, 3, 1]],
  ["raising the quota", [100, 5], [100, 7], [3, 3, 1]],
  ["adding a limit", [8, 8], [8, 8, DAILY], [3, 2, 3]],
]) {
  test(`${change} keeps the usage, and no limit exceeds its higher number`, async (context) => {
    const customer = randomUUID();
    const [old, updated] = await Promise.all([oldPlan, newPlan].map((plan) => start(context, customer, plan)));
    const served = { before: 0, byNew: 0, byOld: 0 };
    async function request(phase, port) {
      const { status } = await ask(port, "/api", ACME);
      assert.ok(status === 200 || status === 429, String(status));
      if (status === 200) served[phase] += 1;
      const total = served.before + served.byNew + served.byOld;
      assert.deepEqual([await used(port, "/usage"), await used(port, "/rate")], [total, total]);
    }
    for (let round = 0; round < 3; round++) await request("before", old);
    for (let round = 0; round < 6; round++) {
      await request("byNew", updated);
      await request("byOld", old);
    }
    assert.deepEqual(Object.values(served), expected);
  });
}
