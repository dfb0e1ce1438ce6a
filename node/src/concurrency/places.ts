// The engine's side of a concurrency limit.

import { CLEAR, COST, FREE, IS_LIST, LEASE, LIMITER, NOW, OPERATION, PLACES, TIMEOUT } from "../engine/ffi.js";
import type { KeyLike } from "../engine/key.js";
import type { Weak } from "../engine/weak.js";
import { attached, callAsync, finalizer, hot, pack, result, weak } from "../internal.js";
import type { Counts } from "../limiter/counts.js";
import type { SharedLimiter } from "../stores/shared.js";

/** Returns an ID for a limit or a lease. None is reused, so a second release does nothing. */
export const nextId = (): number => ++attached.lastLeaseId;

/** Starts an operation that needs only the ID of a lease or a limit. */
export function startById(operation: number, id: number, nowMs = NaN): void {
  const { slots } = hot;
  slots[OPERATION] = operation;
  slots[LEASE] = slots[PLACES] = id;
  slots[NOW] = nowMs;
  slots[IS_LIST] = 0;
  hot.concurrency("");
}

const collected = /* @__PURE__ */ finalizer<[number, Weak<Places>]>(([id, reference]) => {
  attached.places?.delete(reference);
  try {
    startById(FREE, id);
    result();
  } catch {
    // The WebAssembly module has trapped, and nobody could catch the error.
  }
});

/** What a concurrency limit and its views share. */
export class Places {
  readonly #id = nextId();

  /** `counts` is the wide limiter, whose grants are the leases. With a store, `stored` is its public object. */
  constructor(
    readonly counts: Counts,
    readonly stored?: SharedLimiter,
  ) {
    const reference = weak(this);
    collected?.register(this, [this.#id, reference]);
    attached.places ??= new Set();
    if (counts.traits.store === "memory") attached.places.add(reference);
  }

  /** Starts an operation, and leaves its outcome in the slots. */
  start(operation: number, key: KeyLike, limit = 0, lease = 0, timeoutMs = 0): void {
    hot.concurrency(this.#begin(operation, key, limit, lease, timeoutMs));
  }

  /** Does the same for an operation on a reservation. */
  startWithId(operation: number, key: KeyLike, limit: number, id: string): void {
    const bytes = this.#begin(operation, key, limit, 0, 0);
    // The bytes of a composite key are in the buffer that `pack` overwrites.
    hot.concurrency(pack([typeof bytes === "string" ? bytes : new Uint8Array(bytes), id]));
  }

  /** Writes the arguments of an operation to the slots, and returns its key. */
  #begin(operation: number, key: KeyLike, limit: number, lease: number, timeoutMs: number): string | Uint8Array {
    const { counts } = this;
    const bytes = counts.begin(key, counts.now(), limit);
    const { slots } = hot;
    slots[OPERATION] = operation;
    slots[PLACES] = counts.active === counts.number ? this.#id : 0;
    slots[LEASE] = lease;
    slots[TIMEOUT] = timeoutMs;
    return bytes;
  }

  /** Starts an operation on the whole limit, never on a stand-in of the test helpers. */
  startOnAll(operation: number): void {
    hot.slots[LIMITER] = this.counts.number;
    hot.slots[COST] = 0;
    startById(operation, this.#id, this.counts.now());
  }

  clear(): Promise<unknown> {
    return callAsync(this.counts, () => this.startOnAll(CLEAR));
  }
}
