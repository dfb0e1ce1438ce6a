// The test helpers for middleware. `ratelimit-rs/testing` extends them to all limiters.
import type { Place, Registered } from "../../attached.js";
import { attached, countsOf, countsOnly, finalizer, misuse, shared, weak } from "../../internal.js";
import type { RequestLimiter } from "../base/limiter.js";
import { warnOnce } from "../base/warnings.js";

const MAX_DROPPED = 1024;
const NOT_CLEARED = "clearLimits cannot clear a store or a limiter of your own. Reset its counters in your test";

const collected = finalizer(drop);
const warn = warnOnce();

/** Records that middleware uses this limiter, for `clearLimits`. That may belong to another copy of the package. */
export function register(limiter: RequestLimiter): void {
  const reference: Registered = weak(limiter);
  reference.countsOnly = countsOnly(limiter);
  const { source, maxIdentities } = countsOf(limiter)?.traits ?? {};
  if (source) {
    const store = typeof source === "string" ? source : weak(source);
    const [policies, name] = [String(limiter), limiter.name as string];
    reference.place = { policies, name, store, maxIdentities, copyId: attached.copyId, open: weak(shared) };
  }
  attached.limiters.add(reference);
  collected?.register(limiter, reference);
}

function storeAt({ store }: Place): string | { readonly number?: number } | undefined {
  return typeof store === "string" ? store : store.deref();
}

/** Forgets a collected limiter, but not its counters in a store: a plan function may call `shared` for each request. */
function drop(gone: Registered): void {
  const { place } = gone;
  const store = attached.limiters.delete(gone) && place && storeAt(place);
  if (!store || attached.dropped.size > MAX_DROPPED) return;
  attached.dropped.set(JSON.stringify([place, typeof store === "object" && store.number]), gone);
}

function reopen(place: Place): RequestLimiter | undefined {
  const { policies, name, maxIdentities } = place;
  const [store, open] = [storeAt(place), place.open.deref() ?? shared];
  try {
    return store === undefined ? undefined : open(policies, { name, store: store as string, maxIdentities });
  } catch {
    // It opened before, so its directory or cluster has gone, and the counters with it.
    return undefined;
  }
}

function* inUse(): Generator<[limiter: { clear?(): unknown }, Registered]> {
  for (const reference of [...attached.limiters]) {
    const limiter = reference.deref();
    if (limiter === undefined) drop(reference);
    else yield [limiter, reference];
  }
  if (attached.dropped.size > MAX_DROPPED) {
    warn("not_cleared", "a plan function has returned too many limits for clearLimits. Keep references to their limiters", "dropped");
  }
  for (const [identity, reference] of [...attached.dropped]) {
    attached.dropped.delete(identity);
    const limiter = reopen(reference.place as Place);
    if (limiter !== undefined) yield [limiter, reference];
  }
}

/** Clears the deny caches, fallbacks and circuit breakers of the stores that have no `clear`. */
function clearLocalState(): void {
  for (const reference of [...attached.copies]) {
    const copy = reference.deref();
    if (!copy?.attached.hasClientStores) continue;
    copy.engine.clearLocalState();
    copy.drainEvents();
  }
}

/** The helpers declare no parameter, because test runners pass their own to a hook that has one. */
function rejectEverything(options: { readonly everything?: unknown } | undefined): void {
  if (options?.everything) misuse("everything", 'everything needs another import: take this function from "ratelimit-rs/testing"');
}

/**
 * Turns off all rate limit middleware in this thread, for tests.
 *
 * @returns A function that turns it back on.
 */
export function disableLimits(): () => void {
  rejectEverything(arguments[0]);
  const call = {};
  attached.disabled.add(call);
  return () => void attached.disabled.delete(call);
}

/**
 * Resets the counters of all rate limit middleware, for tests.
 *
 * This also clears their counters in a shared store, which other processes may be using.
 *
 * It cannot empty a swap store or the table of an increment function, so do that first. It clears what this thread
 * remembers of such stores, such as cached denials and the local fallback.
 */
export async function clearLimits(): Promise<void> {
  rejectEverything(arguments[0]);
  clearLocalState();
  for (const [limiter, registered] of inUse()) {
    if (limiter.clear === undefined || registered.countsOnly) {
      warn("not_cleared", NOT_CLEARED);
      continue;
    }
    try {
      await limiter.clear();
    } catch (error) {
      const { code } = error as { readonly code?: unknown };
      if (code === "unsupported") warn("not_cleared", NOT_CLEARED);
      else if (code !== "disposed") throw error;
    }
  }
}
