// What must hold while so many checks are pending that they reach Redis in batches. It runs in Node.js and Bun.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { deadlineMs } from "./time.mjs";

export const BUSY = 100;

/** Starts enough checks that later ones are buffered in a batch. */
const keepBusy = (limiter, round) => Array.from({ length: BUSY }, (_, number) => limiter.check(`${round}:${number}`));

export async function callsOfOneKeyStayInOrder(shared, store) {
  const limiter = shared("sliding 5/day", { name: crypto.randomUUID(), store, deadlineMs });
  for (let round = 0; round < 20; round++) {
    const [key, busy] = [`key ${round}`, keepBusy(limiter, round)];
    const calls = [limiter.check(key, 2), limiter.reset(key), limiter.check(key), limiter.charge(key, 3)];
    const [first, wasStored, second, charged] = await Promise.all([...calls, ...busy]);
    assert.deepEqual([first.remaining, wasStored, second.remaining, charged.remaining], [3, true, 4, 1]);
  }
}

export async function checksLeaveWhileTheLoopIsBlocked(shared, store) {
  const name = crypto.randomUUID();
  const limiter = shared("sliding 5/day", { name, store, deadlineMs });
  for (let round = 0; round < 5; round++) {
    const checks = keepBusy(limiter, round);
    const command = ["-u", store, "eval", "return #redis.call('keys', ARGV[1])", "0", `*${name}*${round}:*`];
    const untilMs = Date.now() + deadlineMs;
    while (Number(execFileSync("redis-cli", command, { encoding: "utf8" })) < BUSY) {
      assert.ok(Date.now() < untilMs, "some checks have not reached Redis");
    }
    assert.ok((await Promise.all(checks)).every(({ allowed, degraded }) => allowed && !degraded));
  }
}

/** Ends the process with checks in a batch. Each of the `BUSY` takes a permit of the key "ada" under this name. */
export async function exitWithChecksPending(shared, store, name) {
  const limiter = shared("sliding 9999/day", { name, store, deadlineMs });
  await Promise.all(keepBusy(limiter, 0));
  for (let number = 0; number < BUSY; number++) void limiter.check("ada");
  process.exit(0);
}
