// Calls that wait for permits. Core decides who may try and when; this lets them sleep until then.
import { onAbort } from "./abort.js";
import { Sleep } from "./alarm.js";
import { begin, decision } from "./call.js";
import type { ManualClock } from "./clock.js";
import type { Decision } from "./decision.js";
import { COST, COUNT, LIMITER, LIST, NOW, type Verb, engine } from "./engine.js";
import { answer, checkOptions, wrongType } from "./error.js";
import type { KeyLike } from "./key.js";

/** Options of a call that waits. */
export interface ConsumeOptions {
  /**
   * How long the call may wait, in milliseconds; `Infinity` waits for ever. If the wait is known to be longer, the call
   * is refused at once.
   */
  readonly timeoutMs: number;
  /** Permits to take; 1 by default. */
  readonly cost?: number | undefined;
  /** Ends the wait. The promise is then rejected with the signal's reason, and nothing is taken. */
  readonly signal?: AbortSignal | undefined;
}

/** The sleep of each call that waits, by the engine's number. */
const sleeping = new Map<number, Sleep>();

/** What a call that waits needs of its limiter. */
export interface Waitable {
  /** Returns the engine's number, which is 0 once the limiter was ended. */
  number(): number;
  /** Returns the limiter's time; NaN for the system's. */
  now(): number;
  readonly manualClock: ManualClock | undefined;
}

/** Returns the options of a call that waits, or throws if one is wrong. */
export function checkConsume(options: ConsumeOptions) {
  checkOptions(options, "cost", "timeoutMs", "signal");
  const { cost = 1, timeoutMs, signal } = options;
  const isTime = typeof timeoutMs === "number" && timeoutMs >= 0;
  if (!isTime) wrongType("timeoutMs", timeoutMs, "a number of milliseconds, or Infinity to wait for ever");
  if (signal !== undefined && !(signal instanceof AbortSignal)) wrongType("signal", signal, "an AbortSignal");
  signal?.throwIfAborted();
  return { cost, timeoutMs, signal };
}

/** Waits until permits are taken. */
export async function consume(limiter: Waitable, key: KeyLike, options: ConsumeOptions): Promise<Decision> {
  const { cost, timeoutMs, signal } = checkConsume(options);
  const bytes = begin(limiter.number(), key, limiter.now(), cost);
  engine.slots[LIST] = timeoutMs;
  engine.wait(bytes);
  const waiter = answer();
  if (waiter === 0) return decision();

  const sleep = new Sleep(limiter.manualClock);
  const forget = signal && onAbort(signal, () => sleep.wake());
  sleeping.set(waiter, sleep);
  let isDelivered = false;
  try {
    let isDecided = false;
    while (!isDecided) {
      await sleep.for(engine.slots[LIST] as number);
      signal?.throwIfAborted();
      isDecided = run(engine.poll, waiter, limiter) === 0;
    }
    const decided = decision();
    // The caller that was served before this one goes on first. It can abort this call.
    await undefined;
    signal?.throwIfAborted();
    isDelivered = true;
    return decided;
  } finally {
    forget?.();
    sleeping.delete(waiter);
    engine.slots[COST] = isDelivered ? 0 : 1;
    run(engine.leave, waiter, limiter);
    wakeNext();
  }
}

function run(verb: Verb, waiter: number, limiter: Waitable): number {
  const now = limiter.now();
  engine.slots[LIMITER] = limiter.number();
  engine.slots[COUNT] = waiter;
  engine.slots[NOW] = now;
  verb();
  return answer();
}

/** Wakes all calls that wait: those of a limiter that was ended notice it. */
export function wakeAll(): void {
  for (const sleep of sleeping.values()) sleep.wake();
}

/** Wakes the calls that can go on, because permits have come back or another call has ended. */
export function wakeNext(): void {
  if (sleeping.size === 0) return;
  let count: number;
  do {
    engine.woken();
    count = answer();
    // Copied, because a call that is woken can use the engine.
    for (const waiter of engine.slots.slice(LIST, LIST + count)) sleeping.get(waiter)?.wake();
  } while (count > 0);
}
