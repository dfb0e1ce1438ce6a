// Weak references and finalizers. A Cloudflare worker with a `compatibility_date` before 2025-05-05 has neither, so
// there nothing is freed before the isolate ends.

/** A reference that does not keep its value alive, if the runtime has weak references. */
export type Weak<T extends object> = Pick<WeakRef<T>, "deref">;

export function weak<T extends object>(value: T): Weak<T> {
  return typeof WeakRef === "undefined" ? { deref: () => value } : new WeakRef(value);
}

/** Returns a registry that calls `free` after an owner was collected, if the runtime has finalizers. */
export function finalizer<T>(free: (held: T) => void): FinalizationRegistry<T> | undefined {
  return typeof FinalizationRegistry === "undefined" ? undefined : new FinalizationRegistry(free);
}
