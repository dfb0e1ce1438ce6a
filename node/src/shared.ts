import { type DurableNamespace, isNamespace, storeOf } from "./cloudflare-store.js";
import { type Cluster, memberships, network } from "./cluster.js";
import type { Counts } from "./counts.js";
import type { Decision } from "./decision.js";
import { platform } from "./engine.js";
import { checkOptions, wrongType } from "./error.js";
import type { KeyLike } from "./key.js";
import { type OpenStore, adopt, openStore } from "./open.js";
import type { BlockOptions, ConsumeOptions, OnStoreError, Stats } from "./options.js";
import { withStores } from "./parts.js";
import type { Policy } from "./policy.js";
import { StoredLimiter } from "./stored.js";
import { ClientStore, type Increment, counterStore } from "./stores.js";

/** Options of a limiter that several machines share. */
export interface SharedOptions {
  /** Separates limits in a store. It is also the name that clients see in the fields of responses. */
  readonly name: string;
  /**
   * Where the counts are: an address (`redis://`, `file://`, `cluster://` or `memory://`), a cluster, what
   * `redisThrough` returns, a binding of Durable Objects, or a function of yours. Clusters and all addresses but
   * `memory://` need the native addon.
   */
  readonly store: string | Cluster | ClientStore | DurableNamespace | Increment;
  /** How long a call can wait for the store; 1000 by default. */
  readonly deadlineMs?: number | undefined;
  /** What a call answers if the store has failed; `"allow"` by default. */
  readonly onStoreError?: OnStoreError | undefined;
  /** How long a denied key is denied without asking the store again; 1000 by default, 0 asks each time. */
  readonly refusalMemoryMs?: number | undefined;
  /** How many keys this process can store while it decides without the store. */
  readonly maxIdentities?: number | undefined;
  /** How many calls of this process can wait in `consume` at the same time; 10 000 by default. */
  readonly maxWaiters?: number | undefined;
  /** A denied `check` blocks its key for so long, 1 ms to 366 days. Checks in the block do not extend it. */
  readonly lockoutMs?: number | undefined;
}

/**
 * A limiter whose answers come from a store, so each method returns a promise. It has no `allow`, because a promise is
 * always true: write `if ((await limiter.check(key)).allowed)`.
 */
export interface SharedLimiter {
  readonly name: string;
  /** The policies. A decision's `policy` is the index in this list. */
  readonly policies: readonly Policy[];
  /** Decides now, and takes `cost` permits if the call is allowed. */
  check(key: KeyLike, cost?: number): Promise<Decision>;
  /** Does the same as `check` at the time `nowMs`. For tests: other processes use the system's clock. */
  checkAt(key: KeyLike, nowMs: number, cost?: number): Promise<Decision>;
  /** Waits until permits are taken, like `consume` of `Limiter`. Each process has an order of its own. */
  consume(key: KeyLike, options: ConsumeOptions): Promise<Decision>;
  /** Ends the calls of this process that wait in `consume`. */
  close(): void;
  /** Returns the decision that `check` would make, and takes nothing. */
  peek(key: KeyLike, cost?: number): Promise<Decision>;
  /** Returns the largest cost that `check` would allow now. */
  remaining(key: KeyLike): Promise<number>;
  /** Gives back the permits of an allowed decision, and returns how many. */
  refund(key: KeyLike, decision: Decision): Promise<number>;
  /** Returns a view: the same counts, judged by other limits, like `withLimits` of `Limiter`. */
  withLimits(policies: string | Policy | readonly Policy[]): SharedLimiter;
  /** Books a cost that is known only afterwards, also above the limit. */
  charge(key: KeyLike, cost: number): Promise<Decision>;
  /** Corrects what a decision took to the true cost. Returns the change: negative if permits came back. */
  settle(key: KeyLike, decision: Decision, cost: number): Promise<number>;
  /** Lets nothing pass for a key, in all processes, and returns the `peek` after that. */
  block(key: KeyLike, options: BlockOptions): Promise<Decision>;
  /** Removes a key for all processes, and returns whether it was stored. */
  reset(key: KeyLike): Promise<boolean>;
  /** Removes all keys, for all processes. */
  clear(): Promise<void>;
  /** Waits until a write to the store has worked. After the timeout it rejects with the code `not_ready` and the cause. */
  ready(timeoutMs: number): Promise<void>;
  /** Returns how many decisions of each kind this process got. */
  stats(): Stats;
  /** Returns the policies as text. */
  toString(): string;
}

/**
 * Makes a limiter that all processes share which use the same store, name and policies.
 *
 * A function as store adds 1 to the count of a key in a window, and returns the new count. It must be atomic, as `INCR` of
 * Redis is. It works for one fixed window, and for calls that take one permit. Refused calls are counted too. The count
 * can be deleted at `expiresAtMs`.
 *
 * ```js
 * const counts = new Map(); // in your service: a database
 * const limiter = shared("2/day", {
 *   name: "login",
 *   store: async (key, window, expiresAtMs) => {
 *     const id = `${key} ${window}`;
 *     counts.set(id, (counts.get(id) ?? 0) + 1);
 *     return counts.get(id);
 *   },
 * });
 * assert.equal((await limiter.check("ada")).remaining, 1);
 * ```
 */
export function shared(policies: string | Policy | readonly Policy[], options: SharedOptions): SharedLimiter {
  const names = ["name", "store", "deadlineMs", "onStoreError", "refusalMemoryMs", "maxIdentities", "maxWaiters"];
  checkOptions(options, ...names, "lockoutMs");
  const [open, traits] = readStore(options.store);
  return new StoredLimiter(options.name, adopt(openStore(policies, options, open), { store: "other", ...traits }));
}

/** Returns whether `shared` takes this as its store. */
export function isStore(store: unknown): boolean {
  if (typeof store === "string" || typeof store === "function") return true;
  return store instanceof ClientStore || isNamespace(store) || memberships.has(store);
}

function readStore(store: unknown): [OpenStore, Counts["traits"]?] {
  if (isNamespace(store)) return readStore(storeOf(store));
  if (typeof store === "function") {
    const [open, traits] = readStore(counterStore(store as Increment));
    return [open, { ...traits, store: "counter" }];
  }
  if (store instanceof ClientStore) {
    return [(...common) => store.open(...common, store.number), { sender: store.sender }];
  }
  if (typeof store === "string") {
    // Other threads of the addon can use memory:// too.
    if (platform.native !== undefined || !/^\s*memory:/i.test(store)) network();
    return [(...common) => withStores().atAddress(...common, store)];
  }
  const wanted = 'an address such as "redis://127.0.0.1:6379", redisThrough(…), Durable Objects, a Cluster or a function';
  const membership = memberships.get(store) ?? wrongType("store", store, wanted);
  return [(...common) => network().inCluster(...common, membership)];
}
