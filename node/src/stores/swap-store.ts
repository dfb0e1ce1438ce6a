// The store over the user's own database. Its rounds are in the engine, and this file only carries strings.
import part from "../../dist/swap.wasm";
import { platform } from "../engine/engine.js";
import { checkOptions, isInstance, show, wrongType } from "../engine/error.js";
import { load as loadPart, withStores } from "../engine/parts.js";
import { inRootContext } from "./root-context.js";
import type { Sender } from "./senders.js";
import { type ClientStore, storeOf } from "./stores.js";

/** Options of `swapStore`, or an instance of your own class with these methods. Both can be sync or async. */
export interface SwapStoreOptions {
  /**
   * Returns the latest committed value of a key, or `null` or `undefined` if it has none. Never read it from a replica
   * or a cache.
   *
   * @param key - The storage key: up to 187 characters of lower-case ASCII, without spaces.
   */
  readonly load: (key: string) => string | null | undefined | PromiseLike<string | null | undefined>;
  /**
   * Atomically writes and commits `next`, but only if the key's value is still `old`.
   *
   * @param key - The storage key, as for `load`.
   * @param old - The value that `load` has returned. With `null`, write only if the key does not exist.
   * @param next - The new value, in ASCII. It grows with the limit of a sliding window, so use a type such as `TEXT`.
   * @param expiresAtMs - The Unix time in milliseconds from which you can delete the key. Deleting it later is harmless.
   * @returns `true` if it has written, and `false` only if it has written nothing. If you cannot tell, throw.
   */
  readonly swap: (key: string, old: string | null, next: string, expiresAtMs: number) => boolean | PromiseLike<boolean>;
  /**
   * The maximum number of keys that are loaded or swapped at once, from 1 to 65,535. Keep it below the size of your
   * connection pool. Defaults to 8.
   *
   * Use 1 for a synchronous driver. No deadline can interrupt it, so the waits of several keys for a lock would add up.
   * Its swaps never overlap, so `ready` cannot test that they are atomic.
   */
  readonly maxConcurrency?: number | undefined;
}

const MAX_CONCURRENCY = 65_535;

/**
 * Creates a store in your own database, from a read and a conditional write. It supports every algorithm and every
 * operation except `clear`. Await the limiter's `ready` at startup: it tests both functions. An edge worker cannot do
 * I/O at startup, so there call `ready` in a test.
 *
 * Call it once, outside any request handler: the store batches the calls for a key, and holds the local fallback and
 * the circuit breaker. In a Cloudflare worker, import `env` from `cloudflare:workers` for that.
 *
 * The limit holds only if you keep these promises:
 *
 * - Both functions use a connection outside your requests' transactions, because one call serves many requests. Except
 *   in edge workers, they run outside the caller's async context, so an ORM does not find the caller's transaction
 *   through `AsyncLocalStorage` or cls-hooked.
 * - You import `ratelimit-rs` at startup, because both functions run in the async context of that import, and inside
 *   a request an ORM can add their queries to that request's transaction.
 * - Both have timeouts, and your client never resends a write, which could count or refund twice.
 * - You delete keys after their `expiresAtMs`, and not before.
 * - The clocks of all processes and of the database are synchronized.
 *
 * If a function throws, the local fallback decides even under `onStoreError: "allow"`. A check is denied if other
 * processes keep changing its key until its deadline.
 *
 * In an edge worker, concurrent checks of one key share one `load` and `swap`, which run inside one of their requests.
 * `waitUntil` keeps that request alive. On a platform without `waitUntil` the request can end early. The other checks
 * then time out, and later calls for the key are delayed by half of `deadlineMs`.
 *
 * ```js
 * const rows = new Map(); // in your service: a database
 * const store = swapStore({
 *   load: (key) => rows.get(key),
 *   swap(key, old, next) {
 *     if ((rows.get(key) ?? null) !== old) return false;
 *     rows.set(key, next);
 *     return true;
 *   },
 * });
 * const limiter = shared("sliding 5/minute", { name: "login", store });
 * assert.equal((await limiter.check("ada")).remaining, 4);
 * ```
 *
 * @param options - The functions `load` and `swap`, and optionally `maxConcurrency`.
 * @returns The value to pass as the `store` option.
 */
export function swapStore(options: SwapStoreOptions): ClientStore {
  checkOptions(options, "load", "swap", "maxConcurrency");
  const { load, swap, maxConcurrency = 8 } = options;
  if (typeof load !== "function") wrongType("load", load, "a function (key) that returns the key's value");
  if (typeof swap !== "function") wrongType("swap", swap, "a function (key, old, next, expiresAtMs)");
  if (!Number.isInteger(maxConcurrency) || maxConcurrency < 1 || maxConcurrency > MAX_CONCURRENCY) {
    wrongType("maxConcurrency", maxConcurrency, `an integer from 1 to ${MAX_CONCURRENCY}`);
  }
  withStores();
  const { inSwap } = loadPart(part);
  const functions = functionsOf(options);
  const sender: Sender = (args) => {
    // A worker can do I/O only in a request, and its frameworks keep the bindings in the request's context.
    if (platform.requestContext !== undefined) return send(functions, args);
    return inRootContext(() => send(functions, args));
  };
  const kind = String(maxConcurrency);
  const store = storeOf(functions, kind, (...all) => inSwap(...all, maxConcurrency), sender, String(swap));
  store.hasQueue = true;
  return store;
}

type Functions = Pick<SwapStoreOptions, "load" | "swap">;

const pairs = /* @__PURE__ */ new WeakMap<object, WeakMap<object, Functions>>();

/**
 * Returns the object that identifies the store, and whose methods it calls. Object literals with the same functions
 * share one. The instances of a class do not, because each may have its own database.
 */
function functionsOf(options: SwapStoreOptions): Functions {
  if (isInstance(options)) return options;
  const { load, swap } = options;
  const bySwap = pairs.get(load) ?? new WeakMap<object, Functions>();
  const pair = bySwap.get(swap) ?? { load, swap };
  pairs.set(load, bySwap.set(swap, pair));
  return pair;
}

/** Answers a message of `bindings/javascript/src/stores/swap.rs`. That of a load has only the key. */
async function send(functions: Functions, args: string[]): Promise<string> {
  const [key = "", next, expiresAtMs, old = null] = args;
  if (next === undefined) {
    const value = await functions.load(key);
    if (typeof value === "string") return `=${value}`;
    if (value === null || value === undefined) return "";
    throw new Error(`load returned ${show(value)}, must return the value as a string, or null if there is none`);
  }
  const isWritten = await functions.swap(key, old, next, Number(expiresAtMs));
  if (typeof isWritten === "boolean") return String(isWritten);
  throw new Error(`swap returned ${show(isWritten)}, must return true or false, such as affectedRows === 1`);
}
