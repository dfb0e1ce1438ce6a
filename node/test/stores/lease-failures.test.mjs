// Leases in Redis through lost commands, lost replies, a restart and an exit.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import Redis from "ioredis";
import { builds } from "../support/concurrency-builds.mjs";
import { until } from "../support/programs.mjs";
import { startRedis } from "../support/redis.mjs";
import { startProxy } from "../support/redis-proxy.mjs";

const { native, wasm } = Object.fromEntries(builds);
const { url, server } = await startRedis();
after(() => server.kill());
for (const [, api] of builds) api.onWarning(() => {});

/** During a test, no lease is renewed or expires. So only a release frees its place. */
const LONG = { leaseMs: 3_600_000, deadlineMs: 60_000 };

const holdMany = (jobs, count) => Promise.all(Array.from({ length: count }, () => jobs.hold("a")));
const releaseAll = (leases) => Promise.all(leases.map((lease) => lease.release()));
const untilHeld = (jobs, wanted) =>
  until(
    () => jobs.inFlight("a"),
    (count) => count === wanted,
  );

/** Returns a store over a new ioredis client. */
async function throughIoredis(context, api, address, options) {
  const client = new Redis(address, options).on("error", () => {});
  context.after(() => client.disconnect());
  await once(client, "ready");
  return api.redisThrough((command) => client.call(...command));
}

/** Starts a program with `concurrency` and the exports of `entry`. It ends with the test. */
function startProgram(context, entry, body) {
  const program = `
    require.cache[require.resolve("ratelimit-rs")] = { loaded: true, exports: require("${entry}") };
    const { onWarning, redisThrough } = require("ratelimit-rs");
    const { concurrency } = require("ratelimit-rs/concurrency");
    onWarning(() => {});
    (async () => { ${body} })();`;
  const stdio = ["ignore", "inherit", "inherit", "ipc"];
  const child = spawn(process.execPath, ["-e", program], { cwd: import.meta.dirname, stdio, timeout: 120_000 });
  context.after(() => child.kill());
  return child;
}

for (const [build, api] of builds) {
  test(`${build}: commands that ioredis resends after lost replies take effect once`, async (context) => {
    const options = { ...LONG, name: `resent ${build}` };
    const proxy = await startProxy(context, url);
    const jobs = api.concurrency(20, { ...options, store: await throughIoredis(context, api, proxy.url) });
    const other = native.concurrency(20, { ...options, store: url });
    async function loseRepliesOf(start, held, meanwhile) {
      proxy.losesReplies = true;
      const pending = start();
      await untilHeld(other, held);
      await meanwhile?.();
      proxy.disconnect();
      proxy.losesReplies = false;
      return pending;
    }
    async function assertFull() {
      assert.equal(await other.inFlight("a"), 20);
      for (const each of [jobs, other]) await assert.rejects(each.hold("a"), { name: "RateLimited" });
    }

    const leases = await holdMany(jobs, 20);
    const others = [];
    await loseRepliesOf(
      () => releaseAll(leases.splice(0, 10)),
      10,
      async () => others.push(...(await holdMany(other, 10))),
    );
    await assertFull();

    await releaseAll(others);
    leases.push(...(await loseRepliesOf(() => holdMany(jobs, 10), 20)));
    assert.ok(leases.every(({ decision }) => !decision.degraded));
    await assertFull();
    await releaseAll(leases);
    assert.equal(await other.inFlight("a"), 0);
  });

  const entry = api === native ? "ratelimit-rs" : "ratelimit-rs/wasm";
  test(`${build}: resending a release through a client does not keep the process alive`, async (context) => {
    const child = startProgram(
      context,
      entry,
      `const client = new (require("ioredis"))("${url}");
      let lost = 0;
      let isDown = false;
      function send(command) {
        if (!isDown) return client.call(...command);
        if (++lost === 2) client.disconnect();
        throw new Error("down");
      }
      const jobs = concurrency(1, { ...${JSON.stringify(LONG)}, name: "alive ${build}", store: redisThrough(send) });
      const lease = await jobs.hold("a");
      isDown = true;
      await lease.release();`,
    );
    // Its client keeps it alive until the second try.
    assert.deepEqual(await once(child, "exit"), [0, null]);
  });
}

/** Without these, ioredis would deliver the releases by itself. */
const NO_RETRIES = { enableOfflineQueue: false, autoResendUnfulfilledCommands: false, maxRetriesPerRequest: 0 };

for (const [name, api, storeAt] of [
  ["a URL", native, (_, address) => address],
  ["a client", native, (context, address) => throughIoredis(context, native, address, NO_RETRIES)],
  ["a client in WebAssembly", wasm, (context, address) => throughIoredis(context, wasm, address, NO_RETRIES)],
]) {
  test(`with ${name}, places that are released during a restart of Redis are free after it`, async (context) => {
    const directory = mkdtempSync(join(tmpdir(), "ratelimit-restart-"));
    context.after(() => rmSync(directory, { recursive: true }));
    const flags = ["--dir", directory, "--save", "3600 1"];
    const before = await startRedis(...flags);
    context.after(() => before.server.kill("SIGKILL"));
    const jobs = api.concurrency(20, { ...LONG, name: "restart", store: await storeAt(context, before.url) });
    const [kept, ...leases] = await holdMany(jobs, 20);

    before.server.kill();
    await once(before.server, "exit");
    await releaseAll(leases);
    const restarted = await startRedis(...flags, "--port", new URL(before.url).port);
    context.after(() => restarted.server.kill("SIGKILL"));

    // The observer has connections of its own, so only a timer can resend the releases.
    await untilHeld(native.concurrency(20, { ...LONG, name: "restart", store: `${before.url}/0` }), 1);
    const lease = await jobs.hold("a", { timeoutMs: 60_000 });
    assert.equal(lease.decision.remaining, 18);
    await releaseAll([kept, lease]);
  });
}

for (const [name, ending] of [
  ["the end of a program", "process.disconnect()"],
  ["process.exit", "process.exit()"],
]) {
  test(`with a URL, ${name} waits for a release that has to be resent`, async (context) => {
    const proxy = await startProxy(context, url);
    const child = startProgram(
      context,
      "ratelimit-rs",
      `const lease = await concurrency(1, ${JSON.stringify({ ...LONG, name, store: proxy.url })}).hold("a");
      process.send("held");
      await require("node:events").once(process, "message");
      await lease.release();
      ${ending};`,
    );
    const observer = native.concurrency(1, { ...LONG, name, store: url });
    await once(child, "message");
    assert.equal(await observer.inFlight("a"), 1);
    proxy.commandsToLose = 1;
    child.send("release");
    assert.deepEqual(await once(child, "exit"), [0, null]);
    assert.deepEqual([proxy.commandsToLose, await observer.inFlight("a")], [0, 0]);
  });
}
