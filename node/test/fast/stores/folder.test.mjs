// Limiters in a folder, which all processes of a machine share.
import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test as anyTest } from "node:test";
import { Limiter, ManualClock, onWarning } from "ratelimit-rs";
import { deadlineMs } from "../../support/time.mjs";

const root = mkdtempSync(join(tmpdir(), "ratelimit-"));
after(() => rmSync(root, { recursive: true, force: true }));

const skip = process.platform !== "linux" && "NOT RUN: the file store needs Linux";
const test = (name, body) => anyTest(name, { skip }, body);

test("the workers of a cluster let exactly 5 of 30 logins through", async () => {
  const cluster = fork(new URL("folder-cluster.mjs", import.meta.url), [join(root, "cluster")]);
  const statuses = await new Promise((resolve, reject) => {
    cluster.once("message", resolve);
    cluster.once("exit", (code) => reject(new Error(`the cluster ended with ${code}`)));
  });
  cluster.kill();
  assert.deepEqual(statuses.sort(), [...Array(5).fill(200), ...Array(25).fill(429)]);
});

test("every method works in a folder", () => {
  const limiter = new Limiter("5/183d; 100/366d", { path: join(root, "all"), name: "a / b", maxIdentities: 3, deadlineMs });
  const decision = limiter.checkAt("ada", 1000, 2);
  assert.deepEqual([decision.remaining, "degraded" in decision], [3, false]);
  assert.equal(limiter.peekAt(["ada", "x"], 1000).remaining, 4);
  assert.equal(limiter.refundAt("ada", decision, 1000), 2);
  assert.deepEqual(limiter.checkMany(["ada", "bob", "bob"], 3).map(({ allowed }) => allowed), [true, true, false]);
  assert.deepEqual([limiter.remaining("bob"), limiter.size, limiter.maxIdentities], [2, 2, 3]);
  assert.deepEqual([limiter.reset("bob"), limiter.reset("bob"), limiter.sweepAt(1000)], [true, false, 0]);
  assert.deepEqual(limiter.stats(), { allowed: 3, denied: 1, saturated: 0, exceedsLimit: 0, busy: 0, failed: 0 });
  assert.throws(() => limiter.save(), { code: "unsupported", message: /keeps its counts in that folder/ });
  assert.throws(() => limiter.restore(new Uint8Array()), { code: "unsupported" });
  limiter.clear();
  assert.equal(limiter.size, 0);
});

test("the counts stay when a limiter is ended", () => {
  const options = { path: join(root, "kept"), name: "login", deadlineMs };
  const limiter = new Limiter("5/366d", options);
  assert.ok(limiter.allow("ada", 5));
  limiter[Symbol.dispose]();
  assert.equal(new Limiter("5/366d", options).allow("ada"), false);
});

test("wrong options are refused", () => {
  const path = join(root, "wrong");
  for (const [options, code, message] of [
    [{ name: "a" }, "wrong_type", "unknown option name; expected one of maxIdentities, clock, path, maxWaiters, lockoutMs"],
    [{ path }, "wrong_type", 'name is undefined, must be a string. Write name: "api"'],
    [{ path: 3, name: "a" }, "wrong_type", "path is 3, must be a string"],
    [{ path, name: "a", clock: new ManualClock() }, "wrong_type", /^clock cannot be given with path/],
    [{ path, name: "" }, "malformed", /^name is empty/],
    [{ path, name: "a", onStoreError: "no" }, "malformed", 'onStoreError is "no", must be allow, deny or local'],
    [{ path, name: "a", deadlineMs: 0.5 }, "not_an_integer", /^deadlineMs is 0.5/],
    [{ path, name: "a", deadlineMs: -1 }, "out_of_range", /^deadlineMs is -1/],
    [{ path: join(path, "no/such"), name: "a" }, "folder", /^cannot create the folder/],
  ]) {
    assert.throws(() => new Limiter("5/minute", options), { code, message }, JSON.stringify(options));
  }
});

test("one name with two limits is reported", () => {
  const warnings = [];
  onWarning((warning) => warnings.push(warning));
  const options = { path: join(root, "names"), name: "login", deadlineMs };
  const limiters = [new Limiter("5/minute", options), new Limiter("6/minute", options)];
  assert.deepEqual(warnings.map(({ code }) => code), ["store"]);
  assert.match(warnings[0].message, /they have separate counters$/);
  assert.ok(limiters.every((limiter) => limiter.allow("ada")));
});
