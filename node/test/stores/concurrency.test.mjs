// Concurrency limits in stores: renewal, its timer, and the repeated check of middleware.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { after, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import Redis from "ioredis";
import { rateLimit } from "ratelimit-rs/fetch";
import { builds } from "../support/concurrency-builds.mjs";
import { until } from "../support/programs.mjs";
import { startRedis } from "../support/redis.mjs";

const { native, wasm } = Object.fromEntries(builds);
const { url, server } = await startRedis();
const client = new Redis(url);
const send = (command) => client.call(...command);

describe("leases", { concurrency: true }, () => {
  after(() => {
    client.disconnect();
    server.kill();
  });

  for (const [name, api, store] of [
    ["a URL", native, url],
    ["a client", native, native.redisThrough(send)],
    ["a client in WebAssembly", wasm, wasm.redisThrough(send)],
  ]) {
    test(`with ${name}, are renewed until their release`, async () => {
      const options = { name, leaseMs: 1000 };
      const observer = native.concurrency(1, { ...options, store: `${url}/0` });
      // It waits, because a grant that takes longer than the lease to arrive is discarded.
      const lease = await api.concurrency(1, { ...options, store }).hold("a", { timeoutMs: 60_000 });
      await sleep(1200);
      await until(
        () => observer.inFlight("a"),
        (count) => count === 1,
      );
      const waiting = observer.run("a", () => "ran", { timeoutMs: 30_000 });
      await lease.release();
      assert.deepEqual([await waiting, await observer.inFlight("a")], ["ran", 0]);
    });
  }

  test("of another server that end during a denied check, admit a request but not a job", async () => {
    const options = { name: "repeated", leaseMs: 3_600_000, deadlineMs: 60_000 };
    const other = native.concurrency(1, { ...options, store: url });
    let lease;
    const store = native.redisThrough(async (command) => {
      const reply = await send(command);
      await lease?.release();
      return reply;
    });
    const jobs = native.concurrency(1, { ...options, store });
    await jobs.run("a", () => {});

    lease = await other.hold("a");
    await assert.rejects(jobs.hold("a"), { name: "RateLimited" });
    lease = await other.hold("a");
    const handler = rateLimit(jobs, { key: () => "a" })(() => new Response());
    assert.equal((await handler(new Request("http://localhost/"))).status, 200);
  });

  for (const [entry, store] of [
    ["ratelimit-rs", url],
    ["ratelimit-rs/wasm", "memory://"],
  ]) {
    test(`of ${entry} share one timer, which lets the process exit`, async () => {
      const program = `
        require.cache[require.resolve("ratelimit-rs")] = { loaded: true, exports: require("${entry}") };
        const { concurrency } = require("ratelimit-rs/concurrency");
        const timers = new Set();
        require("node:async_hooks").createHook({
          init: (id, type) => type === "Timeout" && timers.add(id), destroy: (id) => timers.delete(id),
        }).enable();
        const jobs = concurrency(1, { name: "many", store: "${store}", leaseMs: 3_600_000, deadlineMs: 60_000 });
        Promise.all(Array.from({ length: 10_000 }, (_, key) => jobs.hold("user" + key))).then((leases) => {
          globalThis.leases = leases;
          setImmediate(() => setImmediate(() => console.log(leases.length + " " + timers.size)));
        });`;
      const { stdout } = await promisify(execFile)(process.execPath, ["-e", program], {
        cwd: import.meta.dirname,
        timeout: 90_000,
      });
      assert.equal(stdout, "10000 1\n");
    });
  }
});
