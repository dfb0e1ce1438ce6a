/** The functions to call when a signal is aborted. */
class Listeners {
  readonly all = new Set<() => void>();
  readonly notify = () => this.all.forEach((listener) => listener());
}

const listening = new WeakMap<AbortSignal, Listeners>();

/**
 * Calls `listener` when the signal is aborted, and returns a function that unsubscribes it.
 *
 * All waiting calls share one event listener per signal, because Node.js warns about more than ten.
 */
export function onAbort(signal: AbortSignal, listener: () => void): () => void {
  const listeners = listening.get(signal) ?? new Listeners();
  if (listeners.all.size === 0) {
    listening.set(signal, listeners);
    signal.addEventListener("abort", listeners.notify);
  }
  listeners.all.add(listener);
  return () => {
    listeners.all.delete(listener);
    if (listeners.all.size === 0) signal.removeEventListener("abort", listeners.notify);
  };
}
