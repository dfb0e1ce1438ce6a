// Helpers for the tests of an application.
import type { Weak } from "../weak.js";
import { attached, countsOnly, finalizer, weak } from "../internal.js";
import type { RequestLimiter } from "./options.js";
import { warnOnce } from "./warnings.js";

const collected = finalizer<Weak<RequestLimiter>>((gone) => attached.limiters.delete(gone));
const warn = warnOnce();

/** Records that middleware uses this limiter, for `clearLimits`. */
export function register(limiter: RequestLimiter): void {
  const reference = weak(limiter);
  attached.limiters.add(reference);
  collected?.register(limiter, reference);
}

/**
 * Turns off all rate limit middleware in this process, for tests.
 *
 * @returns A function that turns it back on.
 */
export function disableLimits(): () => void {
  let isDisabled = true;
  attached.disabled += 1;
  return () => {
    if (isDisabled) attached.disabled -= 1;
    isDisabled = false;
  };
}

/**
 * Resets the counters of all rate limit middleware, for tests.
 *
 * This also clears their counters in a shared store, which other processes may be using.
 */
export async function clearLimits(): Promise<void> {
  for (const reference of [...attached.limiters]) {
    const limiter = reference.deref();
    if (limiter === undefined) continue;
    if (limiter.clear === undefined || countsOnly(limiter)) {
      warn("not_cleared", "clearLimits cannot clear a store or a limiter of your own. Remove its counts in your test");
      continue;
    }
    try {
      await limiter.clear();
    } catch (error) {
      if ((error as { readonly code?: unknown }).code !== "disposed") throw error;
    }
  }
}
