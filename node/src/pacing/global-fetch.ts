// The global `fetch` as the one that a paced client sends with.
import { unwrapped } from "../engine/identity.js";
import type { Input } from "./fetch-arguments.js";

export type Fetch = (input: Input, init?: RequestInit) => Promise<Response>;

/** A call of a replaced global. */
interface Passage {
  readonly through: Fetch;
  isPending: boolean;
}

interface Context {
  getStore(): Passage | undefined;
  run<T>(passage: Passage, work: () => T): T;
}

type Runtime = { process?: { getBuiltinModule?(name: "node:async_hooks"): { AsyncLocalStorage: new () => Context } | undefined } };

/** How long the first calls of a replaced global may take before they are suspected of waiting for themselves. */
const STALL_MS = 10_000;
const REMEDY = "write pacedFetch(limiter, { fetch, … }) before you replace the global";
const REENTERED = "the global fetch calls the paced client that sends with it, so it ran twice for one request";
const STALLED = "the replaced global fetch has not responded yet. If it queues calls of the paced client, it waits for itself";

/** The paced clients, and the functions that have turned out to call one. */
const leadingBack = /* @__PURE__ */ new WeakSet<Fetch>();

/**
 * Returns a paced client that sends with the current global `fetch`, so that a test can replace that later.
 *
 * The global can also be this client, or a wrapper around it. The client then sends with the global from its creation.
 * Only an async context shows that a call has come back through a wrapper, so a runtime without one always sends that
 * way. A wrapper cannot be told from a mock without calling it, which repeats its retries and can deadlock its queue or
 * lock. Both cause a warning.
 *
 * @param pace - Waits for permits, and then sends the request with `send`.
 * @param warn - Reports a warning, once per code.
 */
export function overGlobalFetch(
  pace: (send: Fetch, ...call: Parameters<Fetch>) => Promise<Response>,
  warn: (code: string, message: string) => void,
): Fetch {
  const original: Fetch = globalThis.fetch;
  let context: Context | undefined;
  /** The replaced global that has last completed a call. */
  let proven: Fetch | undefined;
  const advise = (problem: string) => warn("global_fetch", `${problem}; ${REMEDY}`);

  const paced: Fetch = async (input, init) => {
    const outer = context?.getStore();
    if (outer?.isPending) {
      advise(REENTERED);
      // The outer call has the permits for one request. The wrapper's retries wait for their own.
      outer.isPending = false;
      leadingBack.add(outer.through);
      return original(input, init);
    }
    const current: Fetch = globalThis.fetch;
    if (current === original || leadingBack.has(unwrapped(current))) return pace(original, input, init);
    const hooks = (globalThis as Runtime).process?.getBuiltinModule?.("node:async_hooks");
    if (hooks === undefined) return pace(original, input, init);
    const storage = (context ??= new hooks.AsyncLocalStorage());
    return pace(async (...call) => {
      const passage = { through: current, isPending: true };
      const timer = current === proven ? undefined : setTimeout(() => advise(STALLED), STALL_MS);
      (timer as { unref?(): void } | undefined)?.unref?.();
      try {
        return await storage.run(passage, () => current(...call));
      } finally {
        passage.isPending = false;
        proven = current;
        clearTimeout(timer);
      }
    }, input, init);
  };
  return paced;
}

/** Marks a paced client, so that no other one sends through it when it becomes the global. */
export function markPaced(paced: Fetch): Fetch {
  leadingBack.add(paced);
  // Enumerable, because `@nestjs/observe` replaces a function without properties that it finds in a provider's field.
  return Object.assign(paced, { ratelimitSelf: paced });
}
