// What middlewares ask of a limiter, which can also be an object of the user's.
import { later, result } from "./calls.js";
import { countsOf } from "./counts.js";
import type { Decision } from "./decision.js";
import type { Key } from "./key.js";
import { Limiter } from "./limiter.js";

/** Returns whether it has a folder or another store. */
export function isShared(limiter: unknown): boolean {
  return countsOf(limiter)?.traits.store !== undefined;
}

/** Returns whether its store is a function that can only count. */
export function countsOnly(limiter: unknown): boolean {
  return countsOf(limiter)?.traits.store === "counter";
}

/** Returns the limiter from which a view was made; else the same one. */
export function originalOf<L>(limiter: L): L {
  return (countsOf(limiter)?.original.limiter as L | undefined) ?? limiter;
}

/** Gives back all that a decision took, because another limit has refused its request. */
export function undo<T>(
  limiter: { refund(key: Key, decision: Decision): T }, key: Key, decision: Decision,
): T | number | Promise<number> {
  const counts = countsOf(limiter);
  if (counts === undefined) return limiter.refund(key, decision);
  if (!(limiter instanceof Limiter)) return later<number>(counts, () => counts.undo(key, decision));
  counts.undo(key, decision);
  return result<number>();
}
