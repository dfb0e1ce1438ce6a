// The options and results of limiters.
import type { Clock } from "../time/clock.js";
import { wrongType } from "../engine/error.js";

/**
 * What a check does while the store has failed: `"allow"` fails open, `"deny"` fails closed, and `"local"` falls back
 * to an in-memory limiter in this process.
 */
export type OnStoreError = "allow" | "deny" | "local";

/** The default of the `maxIdentities` option: the maximum number of keys that a limiter stores. */
export const DEFAULT_MAX_IDENTITIES = 100_000;

/** Options of the `Limiter` constructor. */
export interface Options {
  /**
   * The maximum number of keys to store, from 1 to 2^32 - 1. At the cap, new keys are denied as `saturated` and
   * existing keys keep their state. Defaults to 100,000.
   */
  readonly maxIdentities?: number | undefined;
  /** The maximum number of calls that can wait in `consume` at once, over all keys. Defaults to 10,000. */
  readonly maxWaiters?: number | undefined;
  /**
   * How long a denied `check` blocks its key, in milliseconds, from 1 ms to 366 days. Checks during the lockout do not
   * extend it. By default there is no lockout.
   */
  readonly lockoutMs?: number | undefined;
  /**
   * The time source, such as a `ManualClock` in tests. Defaults to the system clock. Cannot be combined with `path`.
   *
   * In WebAssembly the default clock can stop while the machine is suspended, which keeps keys limited for longer and
   * shifts the windows. To follow the wall clock, including every adjustment, pass `clock: () => Date.now()`.
   */
  readonly clock?: Clock | undefined;
  /**
   * The directory of a file store. All processes on this machine with the same `path`, `name` and policies share one
   * exact limit. Requires Linux and the native addon. In new code, prefer `shared` with a `file://` URL.
   */
  readonly path?: string | undefined;
  /** With `path`, the required name that separates this limit from others in the same directory. */
  readonly name?: string | undefined;
  /** With `path`, how long a call waits for the file store, in milliseconds. Defaults to 1000. */
  readonly deadlineMs?: number | undefined;
  /**
   * With `path`, what a check does while the file store has failed: `"allow"` fails open, `"deny"` fails closed, and
   * `"local"` falls back to an in-memory limiter. Defaults to `"local"`.
   */
  readonly onStoreError?: OnStoreError | undefined;
}

/** The number of decisions of each kind since the limiter was created. `peek` and `charge` are not counted. */
export interface Stats {
  /** Calls that were allowed. */
  readonly allowed: number;
  /** Calls that were denied with the kind `denied`. */
  readonly denied: number;
  /** Calls that were denied because the key was new and the limiter already held `maxIdentities` keys. */
  readonly saturated: number;
  /** Calls that were denied because their cost was above the limit. */
  readonly exceedsLimit: number;
  /** How many of the decisions were made without the store because it was busy. Present only with a store. */
  readonly busy?: number;
  /** How many of the decisions were made without the store because it had failed. Present only with a store. */
  readonly failed?: number;
}

/** The result of `Limiter.restore`. */
export interface Restored {
  /** The number of keys now stored. Keys that are back at their full limit are left out. */
  readonly keys: number;
  /** The number of policies that start at their full limit, because the snapshot has no identical policy. */
  readonly changedPolicies: number;
}

/** A reference to a limiter, from `Limiter.share`. Send it to a worker thread, and open it there with `Limiter.open`. */
export interface Handle {
  /** An opaque ID, valid only in this process. */
  readonly ratelimit: number;
}

/** Options of `block`. */
export interface BlockOptions {
  /** How long to block the key, in milliseconds, from 1 to 31,622,400,000 (366 days). */
  readonly ms: number;
}

/** Options of `consume`. */
export interface ConsumeOptions {
  /**
   * The longest time to wait, in milliseconds, or `Infinity` for no timeout. If the wait is already known to be longer,
   * the call is denied immediately.
   */
  readonly timeoutMs: number;
  /** The number of permits to take, from 1 to 2^32 - 1. Defaults to 1. */
  readonly cost?: number | undefined;
  /** Cancels the wait. The promise then rejects with the signal's reason, and no permits are taken. */
  readonly signal?: AbortSignal | undefined;
}

/** Throws if the timeout or the signal is invalid, or if the signal is already aborted. */
export function checkWait(timeoutMs: number, signal: AbortSignal | undefined): void {
  const isTime = typeof timeoutMs === "number" && timeoutMs >= 0;
  if (!isTime) wrongType("timeoutMs", timeoutMs, "a number of milliseconds, or Infinity to wait for ever");
  if (signal !== undefined && !(signal instanceof AbortSignal)) wrongType("signal", signal, "an AbortSignal");
  signal?.throwIfAborted();
}
