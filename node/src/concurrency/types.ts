// The public types of concurrency limits.
import type { Decision } from "../engine/decision.js";
import type { KeyLike } from "../engine/key.js";
import type { OnStoreError, Stats } from "../limiter/options.js";
import type { SharedOptions } from "../stores/shared.js";
import type { Increment } from "../stores/stores.js";
import type { Lease } from "./lease.js";

/** Options of `concurrency`. */
export interface ConcurrencyOptions
  extends Pick<SharedOptions, "deadlineMs" | "maxIdentities" | "maxWaiters" | "clock"> {
  /** The name of the limit, required with a store. Limits with the same store, name and `leaseMs` share their places. */
  readonly name?: string | undefined;
  /** Where the leases are kept: any store of `shared` except a function. By default they are in this process. */
  readonly store?: Exclude<SharedOptions["store"], Increment> | undefined;
  /**
   * How long a crashed process keeps its places, and how long a reservation lasts. It is in milliseconds, from 1,000 to
   * 86,400,000, and defaults to 15,000.
   */
  readonly leaseMs?: number | undefined;
  /**
   * What happens while the store has failed. `"local"`, the default, enforces the limit in each process. `"allow"` fails
   * open, and `"deny"` fails closed.
   */
  readonly onStoreError?: OnStoreError | undefined;
}

/** Options of a concurrency limit's `run` and `hold`. */
export interface AcquireOptions {
  /**
   * The longest wait for a place, in milliseconds, or `Infinity` for no timeout. Defaults to 0.
   *
   * With a store, the first waiting call of each process polls it at random intervals: up to 50 ms if the store is
   * fast, and up to 500 ms if it is slow. Processes have equal chances, but there is no order among them.
   *
   * During a store failure, a call that may wait first gives the store time to recover. Otherwise one failed poll would
   * admit a job in every process. With `onStoreError` set to `local`, the fallback keeps a place for the call
   * meanwhile, and later calls can use the rest. The fallback decides the call at these times:
   *
   * - If the store has not denied the call: at its timeout or 2 seconds into the failure, whichever is first.
   * - If the store has denied it, the jobs that filled the limit are probably still running. The call then waits until
   *   the failure has lasted 15 seconds, or `leaseMs` if that is shorter. If its timeout comes first, it is denied.
   */
  readonly timeoutMs?: number | undefined;
  /** Cancels the wait. It does not interrupt a job that has started, or free its place. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of a concurrency limit's `reserve` and `release`. */
export interface ReservationOptions {
  /** Identifies the reservation among those of its key, in all processes and languages. Any string, such as a job's ID. */
  readonly id: string;
}

/**
 * A limit on the jobs in flight per key, as returned by `concurrency`.
 *
 * Middleware accepts it in place of a limiter. Each request takes one place and always releases it, so the options
 * `cost`, `refundIf` and `lockoutMs` are errors. So is middleware that cannot see the response end, such as Next's:
 * limit the route's handler instead.
 *
 * If a later limit denies the request, the place is released at once. A handler cannot release it early with `settle`,
 * `refund` or `reset`. The middleware's type `Limit` gives the exact moment of the release.
 */
export interface Concurrency {
  /** The name that separates this limit from others in the store. */
  readonly name: string | undefined;
  /** The number of places per key. */
  readonly limit: number;
  /**
   * Takes a place, runs a job, and frees the place when the job has settled. Waiting is FIFO within a process.
   *
   * @typeParam T - The job's result.
   * @param key - Who or what is limited, such as a user ID.
   * @param job - The work. It is not called without a place.
   * @param options - How long to wait for a place, and an abort signal.
   * @throws Rejects with `RateLimited` if no place is free within `timeoutMs`.
   */
  run<T>(key: KeyLike, job: () => T | PromiseLike<T>, options?: AcquireOptions): Promise<T>;
  /**
   * Takes a place, and returns its lease. Release it in `finally`, or with `await using`.
   *
   * @param key - Who or what is limited, such as a user ID.
   * @param options - How long to wait for a place, and an abort signal.
   * @throws Rejects with `RateLimited` if no place is free within `timeoutMs`.
   */
  hold(key: KeyLike, options?: AcquireOptions): Promise<Lease>;
  /**
   * Takes a place under an ID, such as that of a queued job, so that any process can `release` it. It never waits.
   *
   * The place expires after `leaseMs`, and is not renewed automatically. To renew it, call this again with the same key
   * and ID. While the store has failed, the decision is a degraded denial, unless `onStoreError` is `"allow"`. Even
   * then it is a denial wherever a check would use the local fallback, as in a full store. The store may have taken the
   * place nevertheless, so retry with the same ID or release it.
   *
   * A released ID can be used again. But a call that has timed out can still reach the store after a later one, and a
   * late release would free the new job's place. After a store failure, give the next job a new ID.
   *
   * ```js
   * import { concurrency } from "ratelimit-rs/concurrency";
   *
   * const jobs = concurrency(1, { leaseMs: 600_000 });
   * assert.ok((await jobs.reserve("team", { id: "run-1" })).allowed);
   * assert.ok(!(await jobs.reserve("team", { id: "run-2" })).allowed);
   * await jobs.release("team", { id: "run-1" });
   * ```
   *
   * @param key - Who or what is limited, such as a user ID.
   * @param options - The reservation's `id`.
   * @returns The decision. It is an object, which is always truthy, so test its `allowed`.
   * @throws Rejects with the code `unsupported` if the store is not Redis, PostgreSQL, a swap store or memory.
   */
  reserve(key: KeyLike, options: ReservationOptions): Promise<Decision>;
  /**
   * Frees the place that any process has taken with `reserve` under this key and ID. An unknown or expired ID is no
   * error.
   *
   * @param key - Who or what is limited, such as a user ID.
   * @param options - The reservation's `id`.
   * @returns Whether the store has confirmed the release. If not, call it again, or the place may stay taken for `leaseMs`.
   * @throws Rejects with the code `unsupported` if the store is not Redis, PostgreSQL, a swap store or memory.
   */
  release(key: KeyLike, options: ReservationOptions): Promise<boolean>;
  /**
   * Returns a view that shares this one's leases but enforces another limit, such as that of a customer's plan.
   *
   * @param limit - The number of places per key, from 0 to 1,000.
   */
  withLimit(limit: number): Concurrency;
  /**
   * Returns how many places a key holds in all processes or, while the store has failed, in this one.
   *
   * @param key - Who or what is limited, such as a user ID.
   */
  inFlight(key: KeyLike): Promise<number>;
  /**
   * Waits until a test write to the store succeeds. Use it at startup and in health checks.
   *
   * @param timeoutMs - The longest time to wait, in milliseconds, or `Infinity` for no timeout.
   * @throws Rejects with the code `not_ready` after the timeout. The message gives the cause.
   */
  ready(timeoutMs: number): Promise<void>;
  /**
   * Frees all places, for tests, including those that this process's jobs still hold. The leases of other processes
   * return at their renewal.
   */
  clear(): Promise<void>;
  /** Returns the number of decisions of each kind that this limit and its views have made in this process. */
  stats(): Stats;
  /** Rejects waiting calls, and future ones with a timeout, with the code `closed`. Leases stay valid. */
  close(): void;
}
