// `Cluster.leaveAll` is final, so each member is a process of its own.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { test } from "node:test";
import * as native from "ratelimit-rs";
import * as wasm from "ratelimit-rs/wasm";
import { freePort } from "../support/ports.mjs";

for (const [name, { Cluster, shared }] of Object.entries({ native, wasm })) {
  test(`${name}: without a cluster leaveAll resolves at once, and other stores keep working`, async () => {
    const limiter = shared("5/day", { name: "api", store: "memory://" });
    assert.equal(await Promise.race([Cluster.leaveAll(), new Promise(setImmediate)]), true);
    assert.equal((await limiter.check("ada")).remaining, 4);
    await assert.rejects(Cluster.leaveAll("soon"), /deadlineMs is "soon"/);
  });
}

/** Starts a member that runs `before`, and `after` once its input has ended. */
function startMember(context, port, before, after) {
  const program = `
    import { once } from "node:events";
    import { setTimeout as sleep } from "node:timers/promises";
    import { Cluster, onWarning, shared } from "ratelimit-rs";
    const store = "cluster://?listen=127.0.0.1:${port}";
    const api = shared("sliding 5/day", { name: "api", store, deadlineMs: 60_000 });
    ${before}
    console.log("ready");
    await once(process.stdin.resume(), "end");
    ${after}`;
  const options = { cwd: import.meta.dirname, stdio: ["pipe", "pipe", "inherit"] };
  const child = spawn(process.execPath, ["--input-type=module", "--eval", program], options);
  context.after(() => child.kill("SIGKILL"));
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  return { child, exit: once(child, "exit"), nextLine: async () => (await lines.next()).value };
}

/** Lets a leader with two permits run `shutdown` while its only peer is paused. */
async function withPausedPeer(context, shutdown) {
  const port = await freePort();
  const awaitPause = 'while (!(await api.peek("ada")).degraded) await sleep(10);';
  const leader = startMember(context, port, 'await api.check("ada", 2);', awaitPause + shutdown);
  assert.equal(await leader.nextLine(), "ready");
  const awaitLeader = 'while ((await api.remaining("ada")) !== 3) await sleep(10);';
  const peer = startMember(context, port, awaitLeader, 'console.log(await api.remaining("ada"));');
  assert.equal(await peer.nextLine(), "ready");
  peer.child.kill("SIGSTOP");
  leader.child.stdin.end();
  return { leader, peer };
}

for (const [name, ending] of [
  ["keeps the process alive without being awaited", ""],
  ["lets a second call wait before it exits", "process.exit((await Cluster.leaveAll(60_000)) ? 0 : 1);"],
]) {
  test(`leaveAll does not block the event loop, and ${name}`, async (context) => {
    const shutdown = `Cluster.leaveAll(60_000); setTimeout(console.log, 100, "running").unref(); ${ending}`;
    const { leader, peer } = await withPausedPeer(context, shutdown);
    assert.equal(await leader.nextLine(), "running");
    peer.child.kill("SIGCONT");
    assert.deepEqual(await leader.exit, [0, null]);
    peer.child.stdin.end();
    assert.equal(await peer.nextLine(), "3");
  });
}

test("a handover that nobody confirms warns before leaveAll resolves to false", async (context) => {
  const shutdown = `
    const warnings = [];
    onWarning(({ message }) => warnings.push(message));
    console.log(await Cluster.leaveAll(50), warnings.join());`;
  const { leader } = await withPausedPeer(context, shutdown);
  assert.match(await leader.nextLine(), /^false .*no other process confirmed the counts/);
});
