// The entry point `ratelimit-rs/concurrency`. The rules are in the engine.
import part from "../../dist/concurrency.wasm";
import type { Decision } from "../engine/decision.js";
import { ACQUIRE, ACQUIRE_FOR_REQUEST, CLOSE, IN_FLIGHT, RELEASE_RESERVATION, RESERVE } from "../engine/ffi.js";
import type { KeyLike } from "../engine/key.js";
import type { Policy } from "../engine/policy.js";
import {
  adopt,
  attached,
  callAsync,
  checkClock,
  checkOptions,
  checkWait,
  countsOf,
  engine,
  hot,
  load,
  misuse,
  openStore,
  policiesOf,
  RateLimited,
  result,
  shared,
  show,
  withStores,
  wrongType,
} from "../internal.js";
import type { Counts } from "../limiter/counts.js";
import type { OpenStore } from "../limiter/open.js";
import type { Stats } from "../limiter/options.js";
import type { SharedOptions } from "../stores/shared.js";
import { Gate, rejectNextMiddleware } from "./gate.js";
import { HeldLease, type Holder, type Lease, releaseAbandoned } from "./lease.js";
import { nextId, Places } from "./places.js";
import type { AcquireOptions, Concurrency, ConcurrencyOptions, ReservationOptions } from "./types.js";

export type { AcquireOptions, Concurrency, ConcurrencyOptions, Lease, ReservationOptions };

/**
 * Creates a limit on the jobs in flight per key, across all processes that share its store. Leases are renewed in the
 * background, and those of a crashed process expire.
 *
 * It is not a lock: work is never interrupted, so a store failure or a stalled process can exceed the limit.
 *
 * A lease is renewed by a timer after a third of `leaseMs`, so it can expire while the event loop is blocked.
 *
 * Redis, PostgreSQL and swap stores know each lease by an ID, so a release that fails is resent until the store
 * confirms it. The file store, clusters and Durable Objects do not. There a renewal takes a second place before it
 * releases the first, so for that moment another job can be denied although the key is below its limit. A lost release
 * or reply leaves its place taken for up to `leaseMs`.
 *
 * A place is released in the background, which does not keep the process alive. With a store URL on Unix, the exit
 * waits up to `deadlineMs` for the releases, even in `process.exit()`. With `redisThrough` it cannot, so await your
 * jobs before you close the client.
 *
 * In an edge worker, `run` and middleware keep their request alive through `waitUntil` until the place is released,
 * even if the release has to be resent. If the platform ends the request first, the place is free within `leaseMs`.
 *
 * If an attempt to take a place fails, the store may have granted it nevertheless. With `redisThrough` or a swap store,
 * that place can stay taken until this process next tries to take one, or for `leaseMs`.
 *
 * ```js
 * import { concurrency } from "ratelimit-rs/concurrency";
 *
 * const jobs = concurrency(3);
 * assert.equal(await jobs.run("ada", () => jobs.inFlight("ada")), 1);
 * ```
 *
 * @param limit - The number of places per key, from 0 to 1,000.
 * @param options - The `store` with a `name`, and the failure handling.
 * @throws If the limit or an option is invalid.
 */
export function concurrency(limit: number, options: ConcurrencyOptions = {}): Concurrency {
  checkOptions(
    options,
    "name",
    "store",
    "leaseMs",
    "deadlineMs",
    "onStoreError",
    "maxIdentities",
    "maxWaiters",
    "clock",
  );
  const { name, store, leaseMs, deadlineMs, onStoreError = "local", maxIdentities, maxWaiters, clock } = options;
  withStores();
  const wide = load(part).widePolicy(
    show(limit),
    leaseMs === undefined ? "" : show(leaseMs),
    typeof store === "function",
  );
  const policies = policiesOf(wide, "");
  const common = { name, store, deadlineMs, onStoreError, maxIdentities, maxWaiters, clock } as SharedOptions;
  const stored = store === undefined ? undefined : shared(policies, common);
  const counts = stored ? (countsOf(stored) as Counts) : openInProcess(policies, common);
  return new ConcurrencyLimit(name, limit, new Places(counts, stored));
}

function openInProcess(policies: Policy[], { name = "", clock, ...options }: SharedOptions): Counts {
  checkClock(clock);
  const open: OpenStore = (...common) => engine.inProcess(...common, clock !== undefined);
  return adopt(openStore(policies, { ...options, name }, open), { store: "memory", clock });
}

function reservationId(method: string, options: ReservationOptions | undefined): string {
  const advice = `Write ${method}(key, { id: "job-1" })`;
  if (typeof options === "string") wrongType("options", options, `an object. ${advice}`);
  if (options !== undefined) checkOptions(options, "id");
  const id = options?.id;
  return typeof id === "string" ? id : wrongType("id", id, `a string that identifies the job. ${advice}`);
}

class ConcurrencyLimit implements Concurrency {
  readonly #places: Places;
  /** By limit. Middleware prepares its headers once for each object. */
  readonly #views: Map<number, ConcurrencyLimit>;

  constructor(
    readonly name: string | undefined,
    readonly limit: number,
    places: Places,
    views = new Map(),
  ) {
    this.#places = places;
    this.#views = views.set(limit, this);
  }

  /** @internal For `unwrapped`. */
  get ratelimitSelf(): this {
    return this;
  }

  async run<T>(key: KeyLike, job: () => T | PromiseLike<T>, options?: AcquireOptions): Promise<T> {
    if (typeof job !== "function") wrongType("job", job, "a function. Write run(key, () => work())");
    const id = nextId();
    const lease = this.#lease(key, id, await this.#acquire(ACQUIRE, key, id, options), "job");
    try {
      return await job();
    } finally {
      await lease.release();
    }
  }

  async hold(key: KeyLike, options?: AcquireOptions): Promise<Lease> {
    const id = nextId();
    return this.#lease(key, id, await this.#acquire(ACQUIRE, key, id, options), "user");
  }

  async reserve(key: KeyLike, options: ReservationOptions): Promise<Decision> {
    const id = reservationId("reserve", options);
    if (attached.isAllDisabled) return this.#allowUncounted(key);
    releaseAbandoned();
    return callAsync(this.#places.counts, () => this.#places.startWithId(RESERVE, key, this.limit, id));
  }

  async release(key: KeyLike, options: ReservationOptions): Promise<boolean> {
    const id = reservationId("release", options);
    if (attached.isAllDisabled) return true;
    const start = () => this.#places.startWithId(RELEASE_RESERVATION, key, this.limit, id);
    return (await callAsync<number>(this.#places.counts, start)) === 1;
  }

  withLimit(limit: number): Concurrency {
    if (!this.#views.has(limit)) engine.widePolicy(show(limit), "", false);
    return this.#views.get(limit) ?? new ConcurrencyLimit(this.name, limit, this.#places, this.#views);
  }

  async inFlight(key: KeyLike): Promise<number> {
    releaseAbandoned();
    return attached.isAllDisabled ? 0 : callAsync(this.#places.counts, () => this.#places.start(IN_FLIGHT, key));
  }

  async ready(timeoutMs: number): Promise<void> {
    checkWait(timeoutMs, undefined);
    await this.#places.stored?.ready(timeoutMs);
  }

  async clear(): Promise<void> {
    await this.#places.clear();
  }

  stats(): Stats {
    return this.#places.counts.stats();
  }

  close(): void {
    this.#places.startOnAll(CLOSE);
    result();
  }

  #acquire(operation: number, key: KeyLike, id: number, options?: AcquireOptions): Promise<Decision> {
    if (options !== undefined) checkOptions(options, "timeoutMs", "signal");
    const { timeoutMs = 0, signal } = options ?? {};
    checkWait(timeoutMs, signal);
    if (attached.isAllDisabled) return Promise.resolve(this.#allowUncounted(key));
    releaseAbandoned();
    const start = (elapsedMs: number) =>
      this.#places.start(operation, key, this.limit, id, timeoutMs && Math.max(1, timeoutMs - elapsedMs));
    return callAsync(this.#places.counts, start, timeoutMs > 0, signal);
  }

  /** Returns the decision of a limit that the test helpers have disabled. */
  #allowUncounted(key: KeyLike): Decision {
    const { counts } = this.#places;
    hot.check(counts.begin(key, counts.now(), 1));
    return { ...result<Decision>(), limit: this.limit, remaining: this.limit };
  }

  #lease(key: KeyLike, id: number, decision: Decision, holder: Holder): Lease {
    if (!decision.allowed) throw new RateLimited(decision, key);
    return new HeldLease(decision, this.#places.counts, id, holder);
  }

  // The other members are for middleware, which recognizes a limiter by `check` and `policies`.

  check(): never {
    misuse("limit", "a concurrency limit has no check. Write run(key, job) or hold(key)");
  }

  get policies(): Policy[] {
    return [{ algorithm: "sliding_window", limit: this.limit, windowMs: 0 }];
  }

  /** The limit that this is a view of. Metrics count it once. */
  get leasesOf(): unknown {
    return this.#views.values().next().value;
  }

  leaseGate(options: object): Gate {
    const acquire = async (key: KeyLike) => {
      const id = nextId();
      const decision = await this.#acquire(ACQUIRE_FOR_REQUEST, key, id);
      return decision.allowed ? this.#lease(key, id, decision, "request") : decision;
    };
    const { counts, stored } = this.#places;
    return new Gate(this.limit, stored ?? this.#places, counts.traits.store !== "memory", acquire, options);
  }

  rejectNextMiddleware(): never {
    rejectNextMiddleware();
  }
}
