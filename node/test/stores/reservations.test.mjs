// Reservations in stores.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import Redis from "ioredis";
import { builds } from "../support/concurrency-builds.mjs";
import { freePort } from "../support/ports.mjs";
import { startPostgres } from "../support/postgres.mjs";
import { startRedis } from "../support/redis.mjs";

const { native, wasm } = Object.fromEntries(builds);
const [redis, postgres] = await Promise.all([startRedis(), startPostgres()]);
const client = new Redis(redis.url);
const send = (command) => client.call(...command);
after(() => {
  client.disconnect();
  redis.server.kill();
  return postgres.stop();
});
for (const [, api] of builds) api.onWarning(() => {});

const LONG = { leaseMs: 86_400_000, deadlineMs: 60_000 };

for (const [name, api, store, othersStore] of [
  ["a Redis URL", native, redis.url, `${redis.url}/0`],
  ["a client", native, native.redisThrough(send), redis.url],
  ["a client in WebAssembly", wasm, wasm.redisThrough(send), redis.url],
  ["PostgreSQL", native, postgres.url, postgres.url],
]) {
  test(`with ${name}, another limit renews and releases a reservation`, async () => {
    const [key, id] = [["team", "ü"], "run 😀"];
    const jobs = api.concurrency(2, { ...LONG, name, store });
    const other = native.concurrency(2, { ...LONG, name, store: othersStore });
    const { allowed, remaining, degraded } = await jobs.reserve(key, { id });
    assert.deepEqual([allowed, remaining, Boolean(degraded)], [true, 1, false]);
    await jobs.run(key, async () => {
      assert.equal((await other.reserve(key, { id })).allowed, true);
      assert.equal((await jobs.reserve(key, { id: "second" })).kind, "denied");
      await assert.rejects(other.hold(key), { name: "RateLimited" });
      assert.equal((await jobs.withLimit(3).reserve(key, { id: "second" })).allowed, true);
      assert.equal(await other.inFlight(key), 3);
    });
    for (const each of [id, id, "unknown"]) assert.equal(await other.release(key, { id: each }), true);
    assert.equal(await jobs.inFlight(key), 1);
    assert.equal(await jobs.release(key, { id: "second" }), true);
    assert.equal((await jobs.withLimit(1).reserve(key, { id })).allowed, true);
  });
}

for (const [build, api] of builds) {
  test(`${build}: an ID is hashed as UTF-8, as in other languages`, async () => {
    const commands = [];
    const store = api.redisThrough((command) => {
      commands.push(command);
      return send(command);
    });
    await api.concurrency(1, { ...LONG, name: `hashed ${build}`, store }).reserve("a", { id: "ü😀" });
    const [kind, length] = [Uint8Array.of(0), Uint8Array.of(1, 0, 0, 0, 0, 0, 0, 0)];
    const hash = createHash("sha256").update(kind).update(length).update("aü😀").digest();
    // The script's argument ends with the first 12 bytes, as two numbers.
    assert.deepEqual(commands.at(-1).at(-1).split(" ").slice(-2).map(Number), [
      hash.readUIntBE(0, 6),
      hash.readUIntBE(6, 6),
    ]);
  });

  test(`${build}: while the store has failed, only "allow" reserves, and no release is confirmed`, async () => {
    const store = api.redisThrough(() => Promise.reject(new Error("down")));
    for (const onStoreError of [undefined, "deny", "allow"]) {
      const jobs = api.concurrency(1, { name: `failed ${onStoreError}`, store, onStoreError });
      const { allowed, degraded } = await jobs.reserve("a", { id: "one" });
      assert.deepEqual([allowed, degraded], [onStoreError === "allow", true]);
      assert.equal(await jobs.release("a", { id: "one" }), false);
    }
  });
}

test("a file store and a cluster reject reservations, and name the stores that have them", async (context) => {
  const directory = mkdtempSync(join(tmpdir(), "ratelimit-reservations-"));
  context.after(() => rmSync(directory, { recursive: true }));
  const address = `127.0.0.1:${await freePort()}`;
  const cluster = native.Cluster.join([address], { listen: address });
  context.after(() => cluster.leave());
  const message =
    "store has no lease IDs; reserve and release need Redis, PostgreSQL, a swap store, or a limit in memory";
  const files = process.platform === "linux" ? [pathToFileURL(directory).href] : [];
  for (const store of [...files, cluster]) {
    const jobs = native.concurrency(1, { name: "anonymous", store });
    await assert.rejects(jobs.reserve("a", { id: "one" }), { code: "unsupported", field: "store", message });
    await assert.rejects(jobs.release("a", { id: "one" }), { code: "unsupported", field: "store", message });
  }
});
