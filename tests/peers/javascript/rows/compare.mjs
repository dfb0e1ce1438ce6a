// Runs a row of table.mjs: the same calls on the real library and on the port, each on a new manual clock.
import { isDeepStrictEqual } from "node:util";
import FakeTimers from "@sinonjs/fake-timers";
import { setClock } from "ratelimit-rs/testing";

/** Five seconds before a full minute, so that a window that is aligned to the clock ends early. */
const START_MS = Date.UTC(2030, 0, 1, 9, 0, 55);
const FAKED = ["Date", "performance", "setTimeout", "clearTimeout", "setInterval", "clearInterval"];
const MAX_TIMER_MS = 2 ** 31 - 1;

/** Creates one side of a row, and returns the figures of its calls. */
async function measure(create, calls) {
  const clock = FakeTimers.install({ now: START_MS, toFake: FAKED });
  // RateLimiterMemory expires a key with a timer. One of 90 days would overflow, and fire at once.
  const fakeSetTimeout = globalThis.setTimeout;
  globalThis.setTimeout = (callback, ms, ...more) => fakeSetTimeout(callback, Math.min(ms, MAX_TIMER_MS), ...more);
  const removeClock = setClock();
  const cleanups = [];
  try {
    const subject = await create({ after: (cleanup) => cleanups.push(cleanup) });
    return await calls(subject, clock);
  } finally {
    for (const cleanup of cleanups) await cleanup();
    removeClock();
    globalThis.setTimeout = fakeSetTimeout;
    clock.uninstall();
  }
}

/** Returns how the figures differ from the expected ones, if they do. */
export async function compareRow({ calls, peer, port, both, accepted }) {
  const expected = accepted === undefined ? { peer: both, port: both } : { peer: accepted.peer, port: accepted.port };
  let found;
  try {
    found = { peer: await measure(peer, calls), port: await measure(port, calls) };
  } catch (error) {
    return error.stack;
  }
  if (isDeepStrictEqual(found, expected)) return undefined;
  const difference = `expected ${JSON.stringify(expected)}, found ${JSON.stringify(found)}`;
  return accepted === undefined ? difference : `${difference}\n  The accepted difference: ${accepted.reason}`;
}
