// Limits in Redis and in a cluster of processes: only with the native addon.
import assert from "node:assert/strict";
import { execFile, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { isDeepStrictEqual, promisify } from "node:util";
import { Worker } from "node:worker_threads";
import { Cluster, onWarning, shared as sharedWithDefaults } from "ratelimit-rs";
import { rateLimit } from "ratelimit-rs/nest";
import * as wasm from "ratelimit-rs/wasm";
import { injected } from "../support/nest-observe.mjs";
import { freePort } from "../support/ports.mjs";
import { until } from "../support/programs.mjs";
import { startRedis } from "../support/redis.mjs";
import { deadlineMs, withLongDeadline } from "../support/time.mjs";

const shared = withLongDeadline(sharedWithDefaults);

const run = promisify(execFile);
const forEver = { timeoutMs: Infinity };
let redis;
before(async () => (redis = await startRedis()));
after(() => redis.server.kill("SIGKILL"));

const options = (name, more) => ({ name, store: redis.url, deadlineMs, ...more });
/** Redis replies in order, so earlier calls have their permits or are queued when this resolves. */
const roundTrip = (limiter) => limiter.remaining("ada");

test("every method works in Redis", async () => {
  const limiter = shared("sliding 5/day; bucket 9 + 1/366d", options("all"));
  const decision = await limiter.check("ada", 2);
  assert.deepEqual([decision.remaining, decision.limit, "degraded" in decision], [3, 5, false]);
  assert.equal((await limiter.peek("ada", 4)).allowed, false);
  assert.deepEqual([await limiter.remaining("ada"), await limiter.remaining(["ada"])], [3, 5]);
  assert.equal(await limiter.refund("ada", decision), 2);
  assert.deepEqual([(await limiter.check("ada", 5)).allowed, (await limiter.check("ada")).kind], [true, "denied"]);
  assert.deepEqual([await limiter.reset("ada"), await limiter.reset("ada")], [true, false]);
  await limiter.check("ada", 5);
  await limiter.clear();
  assert.equal(await limiter.remaining("ada"), 5);
  assert.equal((await limiter.check("ada", 6)).kind, "exceeds_limit");
  assert.deepEqual(limiter.stats(), { allowed: 3, denied: 1, saturated: 0, exceedsLimit: 1, busy: 0, failed: 0 });
  assert.deepEqual([limiter.name, String(limiter)], ["all", "sliding 5/day; bucket 9 + 1/366d"]);
  assert.equal((await limiter.checkAt("bob", 5000)).atMs, 5000);
  await assert.rejects(limiter.check("ada", 0), { message: "cost is 0, must be from 1 to 4294967295" });
  await assert.rejects(limiter.check(0.5), { code: "wrong_type" });
});

const PROGRAM = `
  const { shared } = require("ratelimit-rs");
  const { parentPort, workerData } = require("node:worker_threads");
  const [url, calls] = workerData ?? JSON.parse(process.argv[1]);
  const limiter = shared("50/366d", { name: "exact", store: url, deadlineMs: ${deadlineMs} });
  Promise.all(Array.from({ length: calls }, () => limiter.check("ada"))).then((all) => {
    const count = all.filter(({ allowed }) => allowed).length;
    if (parentPort) parentPort.postMessage(count); else console.log(count);
  });`;

test("processes and threads share one exact limit, and end by themselves", async () => {
  const processes = Array.from({ length: 3 }, async () => {
    const given = JSON.stringify([redis.url, 20]);
    const { stdout } = await run(process.execPath, ["--eval", PROGRAM, given], { cwd: import.meta.dirname });
    return Number(stdout);
  });
  const threads = Array.from({ length: 2 }, () => new Promise((resolve, reject) => {
    const worker = new Worker(PROGRAM, { eval: true, workerData: [redis.url, 20] });
    let count;
    worker.on("message", (message) => (count = message)).on("error", reject).on("exit", () => resolve(count));
  }));
  const counts = await Promise.all([...processes, ...threads]);
  assert.equal(counts.reduce((sum, count) => sum + count), 50, `${counts}`);
});

test("calls wait for permits in Redis in their order, and an aborted one takes nothing", async () => {
  const limiter = shared("bucket 1 + 10/second", options("waits"));
  const order = [];
  const calls = [];
  for (let call = 0; call < 5; call++) {
    calls.push(limiter.consume("ada", forEver).then(() => order.push(call)));
    await roundTrip(limiter);
  }
  await Promise.all(calls);
  assert.deepEqual(order, [0, 1, 2, 3, 4]);
  const daily = shared("sliding 1/day", options("aborts"));
  const decision = await daily.check("ada");
  assert.equal((await daily.consume("ada", { timeoutMs: deadlineMs })).timedOut, true);
  const controller = new AbortController();
  const wait = daily.consume("ada", { ...forEver, signal: controller.signal });
  await roundTrip(daily);
  controller.abort(new Error("the user went away"));
  await assert.rejects(wait, { message: "the user went away" });
  const next = daily.consume("ada", forEver);
  await roundTrip(daily);
  await daily.refund("ada", decision);
  assert.equal((await next).allowed, true);
  const ended = assert.rejects(daily.consume("ada", forEver), { code: "closed" });
  await roundTrip(daily);
  daily.close();
  await ended;
});

test("calls that are aborted while Redis answers give their permits back", async () => {
  const limiter = shared("40/366d", options("late"));
  const calls = Array.from({ length: 40 }, async (_, call) => {
    const controller = new AbortController();
    const asked = limiter.consume("ada", { ...forEver, signal: controller.signal });
    if (call % 4 === 0) controller.abort();
    else if (call % 4 === 1) setImmediate(() => controller.abort());
    else if (call % 4 === 2) setTimeout(() => controller.abort(), 1);
    return asked.then(({ allowed }) => Number(allowed), () => 0);
  });
  const kept = (await Promise.all(calls)).reduce((sum, count) => sum + count);
  await until(() => limiter.remaining("ada"), (remaining) => remaining === 40 - kept);
  assert.ok(kept >= 10);
});

test("a refund reaches a grant that Redis made after the deadline", async (context) => {
  const own = await startRedis();
  context.after(() => own.server.kill("SIGKILL"));
  onWarning(() => {});
  const limiter = sharedWithDefaults("sliding 3/day", { name: "late", store: own.url });
  const patient = shared("sliding 3/day", { name: "late", store: own.url });
  const stored = (count) => until(() => patient.peek("ada"), ({ degraded, remaining }) => !degraded && remaining === count - 1);
  await stored(3);
  own.server.kill("SIGSTOP");
  const decision = await limiter.check("ada");
  own.server.kill("SIGCONT");
  await stored(2);
  await patient.refund("ada", decision);
  await stored(3);
});

test("while Redis is stopped this process counts, and a refund goes to the limiter that counted", async (context) => {
  const own = await startRedis();
  context.after(() => own.server.kill("SIGKILL"));
  const warnings = [];
  onWarning((warning) => warnings.push(warning));
  const limiter = sharedWithDefaults("1/366d", { name: "stopped", store: own.url });
  await limiter.ready(Infinity);
  own.server.kill("SIGSTOP");
  const decision = await limiter.check("ada");
  assert.deepEqual([decision.allowed, decision.degraded, decision.decidedBy], [true, true, "local"]);
  assert.equal((await limiter.check("ada")).allowed, false);
  assert.equal(await limiter.refund("ada", JSON.parse(JSON.stringify(decision))), 1);
  assert.equal((await limiter.check("ada")).allowed, true);
  assert.match(warnings[0].message, /^the store of the limit "stopped" .*no answer after 1000 ms/);
  assert.equal(warnings[0].code, "store");
});

test("a store that refuses connections is counted as failed, and is not ready", async () => {
  const limiter = shared("1/366d", { name: "down", store: `redis://127.0.0.1:${await freePort()}`, onStoreError: "allow" });
  const decision = await limiter.check("ada");
  assert.deepEqual([decision.allowed, decision.decidedBy, await limiter.refund("ada", decision)], [true, "nobody", 0]);
  assert.deepEqual([limiter.stats().busy, limiter.stats().failed], [0, 1]);
  await assert.rejects(limiter.ready(0), { code: "not_ready", message: /"down"/ });
});

test("a server that evicts counters is reported", async (context) => {
  const { url, server } = await startRedis();
  context.after(() => server.kill("SIGKILL"));
  await run("redis-cli", ["-u", url, "config", "set", "maxmemory", "1gb", "maxmemory-policy", "volatile-lru"]);
  const warned = new Promise((resolve) => onWarning(resolve));
  await shared("1/day", { name: "evicted", store: url }).check("ada");
  assert.match((await warned).message, /volatile-lru, so it evicts counters and blocks/);
});

test("an address chooses the store, and equal limiters share their counts", async (context) => {
  const folder = mkdtempSync(join(tmpdir(), "ratelimit-address-"));
  context.after(() => rmSync(folder, { recursive: true }));
  const listen = `127.0.0.1:${await freePort()}`;
  const inFolder = process.platform === "linux" ? [`file://${folder}`] : [];
  for (const store of ["memory://", ...inFolder, redis.url, `cluster://${listen}?listen=${listen}`]) {
    const open = () => shared("1/366d", { name: "address", store });
    await open().ready(Infinity);
    assert.deepEqual([(await open().check(42)).kind, (await open().check("42")).kind], ["allowed", "denied"], store);
  }
});

test("wrong stores are errors", () => {
  const make = (store, api = { shared }) => () => api.shared("5/minute", { name: "login", store });
  assert.throws(make("http://example"), { code: "malformed", field: "store" });
  assert.throws(make(5), { code: "wrong_type", message: /^store is 5, must be an address such as "redis:/ });
  const needsAddon = /^a store at an address needs the native addon.*give a function as store \(an increment function\)$/;
  assert.throws(make(redis.url, wasm), { code: "unsupported", message: needsAddon });
  assert.throws(() => wasm.Cluster.join([]), { code: "unsupported", message: needsAddon });
  assert.throws(() => Cluster.join(["127.0.0.1:1"], { listen: "nowhere" }), { code: "malformed" });
});

test("every option of a cluster arrives", async () => {
  const listen = "127.0.0.1:0";
  for (const [options, message] of [
    [{ announce: "nowhere" }, /^announce is "nowhere"/],
    [{ name: "n".repeat(300) }, /^name has 300 bytes/],
    [{ secret: new Uint8Array(3) }, /^secret has 3 bytes/],
    [{ insecure: "yes" }, /^insecure is/],
    [{ key: 5 }, /^key is 5/],
    ...["cert", "key", "ca"].map((name) => [{ [name]: "no PEM" }, /^cert cannot be used/]),
    ...["secret", "cert", "key", "ca"].map((name) => [{ [`${name}File`]: "missing" }, RegExp(`^${name}File is "missing"`)]),
    [{ listen: "0.0.0.0:0" }, /without a secret/],
  ]) {
    assert.throws(() => Cluster.join([], { listen, ...options }), { message });
  }
  assert.equal(await Cluster.join([], { listen: "0.0.0.0:0", insecure: true }).leave(), true);
});

test("a cluster that Nest injects in a proxy is a store", async (context) => {
  const cluster = await injected(Cluster.join([], { listen: "127.0.0.1:0" }));
  context.after(() => cluster.leave());
  const limiter = shared("5/day", { name: "injected", store: cluster });
  await limiter.ready(60000);
  assert.equal((await limiter.check("ada")).remaining, 4);
  assert.doesNotThrow(() => rateLimit("5/day", { name: "injected", store: cluster }));
});

test("two processes in a cluster share a limit without a server", async (context) => {
  const ports = [await freePort(), await freePort()];
  const addresses = ports.map((port) => `127.0.0.1:${port}`);
  const secret = "0123456789abcdef".repeat(4);
  const processes = addresses.map((listen) => fork(new URL("cluster-member.mjs", import.meta.url), [JSON.stringify({ addresses, listen, secret })]));
  context.after(() => processes.forEach((member) => member.kill()));
  const exits = processes.map(async (member) => assert.deepEqual(await once(member, "exit"), [0, null]));
  const replies = () => Promise.all(processes.map(async (member) => (await once(member, "message"))[0]));
  const counts = await Promise.race([replies(), ...exits]);
  for (const member of processes) member.send("leave");
  const [left] = await Promise.all([replies(), ...exits]);
  assert.deepEqual(left.map((each) => typeof each), ["boolean", "boolean"]);
  assert.deepEqual(counts, [5, 5]);
});

test("the status of a cluster names the leader and the connected and missing members", async () => {
  const [one, other, absent] = [await freePort(), await freePort(), await freePort()].map((port) => `127.0.0.1:${port}`);
  const first = Cluster.join([one, absent], { listen: one });
  await shared("5/day", { name: "status", store: first }).ready(60000);
  const second = Cluster.join([one], { listen: other });
  await shared("5/day", { name: "status", store: second }).ready(60000);
  // A pause can change the leader.
  const ledBy = (leader) => [
    { leader, isLeader: leader === one, connected: [other], missing: [absent] },
    { leader, isLeader: leader === other, connected: [one], missing: [] },
  ];
  await until(() => [first.status(), second.status()], (both) => [one, other].some((leader) => isDeepStrictEqual(both, ledBy(leader))));
  await Promise.all([first.leave(), second.leave()]);
  assert.deepEqual(first.status(), { isLeader: false, connected: [], missing: [] });
});

test("a process of the cluster with another secret is reported", async () => {
  const warnings = [];
  onWarning((warning) => warnings.push(warning));
  const listen = `127.0.0.1:${await freePort()}`;
  const first = Cluster.join([], { listen, secret: "a".repeat(32) });
  const second = Cluster.join([listen], { listen: "127.0.0.1:0", secret: "b".repeat(32) });
  await until(() => warnings.length, (count) => count > 0);
  assert.equal(warnings[0]?.code, "store");
  assert.match(warnings[0].message, /secret/);
  await Promise.all([first.leave(), second.leave()]);
});

test("without free file descriptors a check uses the fallback, and later the store", async () => {
  const program = `
    const { closeSync, openSync } = require("node:fs");
    const { onWarning, shared } = require("ratelimit-rs");
    onWarning(() => {});
    const limiter = shared("5/day", ${JSON.stringify(options("descriptors", { onStoreError: "local" }))});
    const files = [];
    try { for (;;) files.push(openSync("/dev/null")); } catch {}
    limiter.check("ada").then(async ({ decidedBy }) => {
      files.forEach((file) => closeSync(file));
      await limiter.ready(60000);
      console.log(decidedBy, "degraded" in await limiter.check("ada"));
    });`;
  const command = ["-c", 'ulimit -n 128; exec "$0" -e "$1"', process.execPath, program];
  assert.equal((await run("sh", command, { cwd: import.meta.dirname })).stdout, "local false\n");
});
