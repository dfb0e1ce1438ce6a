// Checks in Redis from a busy event loop.
import { after, test } from "node:test";
import { shared } from "ratelimit-rs";
import { callsOfOneKeyStayInOrder, checksLeaveWhileTheLoopIsBlocked } from "../../support/busy-loop.mjs";
import { startRedis } from "../../support/redis.mjs";

const redis = await startRedis();
after(() => redis.server.kill("SIGKILL"));

test("a reset or a charge overtakes no check", () => callsOfOneKeyStayInOrder(shared, redis.url));

test("checks reach Redis while the event loop is blocked", () => checksLeaveWhileTheLoopIsBlocked(shared, redis.url));

test("fake timers hold back no check", (context) => {
  context.mock.timers.enable();
  return callsOfOneKeyStayInOrder(shared, redis.url);
});
