// Checks in Redis from a busy event loop.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, test } from "node:test";
import { shared } from "ratelimit-rs";
import { BUSY, callsOfOneKeyStayInOrder, checksLeaveWhileTheLoopIsBlocked } from "../../support/busy-loop.mjs";
import { startRedis } from "../../support/redis.mjs";
import { deadlineMs } from "../../support/time.mjs";

const redis = await startRedis();
after(() => redis.server.kill("SIGKILL"));

test("a reset or a charge overtakes no check", () => callsOfOneKeyStayInOrder(shared, redis.url));

test("checks reach Redis while the event loop is blocked", () => checksLeaveWhileTheLoopIsBlocked(shared, redis.url));

test("fake timers hold back no check", (context) => {
  context.mock.timers.enable();
  return callsOfOneKeyStayInOrder(shared, redis.url);
});

const skip = process.platform === "win32" && "NOT RUN: on Windows an exit waits for nothing";

test("process.exit() loses no check that is buffered in a batch", { skip }, async () => {
  const program = `
    import { shared } from "ratelimit-rs";
    import { exitWithChecksPending } from "../../support/busy-loop.mjs";
    await exitWithChecksPending(shared, "${redis.url}", "exit");`;
  const exits = 10;
  for (let number = 0; number < exits; number++) {
    execFileSync(process.execPath, ["--input-type=module", "--eval", program], { cwd: import.meta.dirname });
  }
  const limiter = shared("sliding 9999/day", { name: "exit", store: redis.url, deadlineMs });
  assert.equal(await limiter.remaining("ada"), 9999 - exits * BUSY);
});
