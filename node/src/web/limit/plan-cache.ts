// Remembers the limit that was built for a plan, for as long as the application leaves the plan's limit unchanged.
import { isLimiter } from "./limiters.js";

/** The properties in which a plan's options object gives its limit. */
interface WithLimit {
  readonly limit?: unknown;
  readonly max?: unknown;
  readonly windowMs?: unknown;
}

/** Policy objects can change in place too, so they are compared by their content. */
function comparable(limit: unknown): unknown {
  return typeof limit === "object" && !isLimiter(limit) ? JSON.stringify(limit) : limit;
}

/** A weak map from what a plan function has returned. */
export class PlanCache<T> {
  readonly #entries = new WeakMap<object, WithLimit & { readonly value: T }>();

  /** Returns `undefined` if the plan is new, or if its limit has changed. */
  get(plan: object): T | undefined {
    const entry = this.#entries.get(plan);
    if (entry === undefined) return undefined;
    const { limit, max, windowMs }: WithLimit = plan;
    const isSame = entry.limit === comparable(limit) && entry.max === max && entry.windowMs === windowMs;
    return isSame ? entry.value : undefined;
  }

  /** Returns what was built for the plan, even if its limit has changed since. */
  previous(plan: object): T | undefined {
    return this.#entries.get(plan)?.value;
  }

  set(plan: object, value: T): void {
    const { limit, max, windowMs }: WithLimit = plan;
    this.#entries.set(plan, { limit: comparable(limit), max, windowMs, value });
  }
}
