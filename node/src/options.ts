// The options and results of limiters.
import type { Clock } from "./clock.js";
import { wrongType } from "./error.js";

/** What a call answers if the store cannot be used. `"local"` counts in this process. */
export type OnStoreError = "allow" | "deny" | "local";

/** How many keys a limiter stores at most, unless the options say otherwise. */
export const DEFAULT_MAX_IDENTITIES = 100_000;

/** Options of a limiter. */
export interface Options {
  /**
   * How many keys can be stored, 1 to 2^32 - 1. When the table is full, new keys are refused and others keep their
   * state.
   */
  readonly maxIdentities?: number | undefined;
  /** How many calls can wait in `consume` at the same time; 10 000 by default. */
  readonly maxWaiters?: number | undefined;
  /** A denied `check` blocks its key for so long, 1 ms to 366 days. Checks in the block do not extend it. */
  readonly lockoutMs?: number | undefined;
  /** The clock of calls without a time of their own; the system's clock by default. */
  readonly clock?: Clock | undefined;
  /**
   * A folder. All processes of this machine that use the same `path`, `name` and policies share one exact limit. It
   * needs Linux and the native addon.
   */
  readonly path?: string | undefined;
  /** Separates limits in a folder. It is needed with `path`. */
  readonly name?: string | undefined;
  /** How long a call can wait for the folder; 1000 by default. */
  readonly deadlineMs?: number | undefined;
  /** What a call answers if the folder has failed; `"allow"` by default. `"local"` counts in this process. */
  readonly onStoreError?: OnStoreError | undefined;
}

/** How many decisions of each kind there were since the limiter was made. `peek` does not count. */
export interface Stats {
  readonly allowed: number;
  readonly denied: number;
  readonly saturated: number;
  readonly exceedsLimit: number;
  /** With a folder or a store: how many of these decisions were made without it, because it was busy. */
  readonly busy?: number;
  /** The same, because it had failed. */
  readonly failed?: number;
}

/** What `restore` has loaded. */
export interface Restored {
  /** Keys that are stored now. Keys that have their full limit again are left out. */
  readonly keys: number;
  /** Policies that start with their full limit, because no saved policy is equal to them. */
  readonly changedPolicies: number;
}

/** A limiter that other threads of this process can open. It can be sent to a worker thread. */
export interface Handle {
  readonly ratelimit: number;
}

/** How long a key is blocked. */
export interface BlockOptions {
  /** Milliseconds from now, 1 to 31 622 400 000 (366 days). */
  readonly ms: number;
}

/** Options of a call that waits. */
export interface ConsumeOptions {
  /**
   * How long the call may wait, in milliseconds; `Infinity` waits for ever. If the wait is known to be longer, the call
   * is refused at once.
   */
  readonly timeoutMs: number;
  /** Permits to take; 1 by default. */
  readonly cost?: number | undefined;
  /** Ends the wait. The promise is then rejected with the signal's reason, and nothing is taken. */
  readonly signal?: AbortSignal | undefined;
}

/** Throws if a call cannot wait with these options. */
export function checkWait(timeoutMs: number, signal: AbortSignal | undefined): void {
  const isTime = typeof timeoutMs === "number" && timeoutMs >= 0;
  if (!isTime) wrongType("timeoutMs", timeoutMs, "a number of milliseconds, or Infinity to wait for ever");
  if (signal !== undefined && !(signal instanceof AbortSignal)) wrongType("signal", signal, "an AbortSignal");
  signal?.throwIfAborted();
}
