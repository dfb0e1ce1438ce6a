// Reads call results and drives pending calls. The Rust side decides how long each call sleeps, and wakes it.
import { onAbort } from "./abort.js";
import { clearAlarm, setAlarm } from "./alarm.js";
import {
  CALL, CONTINUED, COUNTED, FAILED, LENGTH, LIST, NOW, NUMBER, OUTCOME, PART_DENIED, SLEEP, SLEEPS,
} from "../engine/ffi.js";
import { type ManualClock, sleepersOf } from "./clock.js";
import { type Decision, read } from "../engine/decision.js";
import { engine, hot } from "../engine/engine.js";
import type { Sleeper } from "./sleepers.js";
import { reportLater, storeWarnings } from "../engine/warning.js";

/** What a pending call needs from its limiters. */
export interface CallTarget {
  /** Returns the time of their custom clock, or NaN for the system clock. */
  now(): number;
  /** Throws if one of them was disposed of. */
  checkAlive(): void;
  readonly manualClock: ManualClock | undefined;
  /** Whether store replies arrive through the event loop. */
  readonly hasClient: boolean;
  /** Whether a store queues calls, so that one request can answer those of another, or hand it the turn. */
  readonly hasQueue?: boolean | undefined;
  /** Whether the call must not extend a worker's request, like the renewal of a lease. */
  readonly endsWithRequest?: boolean;
}

/** Starts a call and leaves its outcome in the slots. On a restart, `elapsedMs` is the time since the first attempt. */
export type Start = (elapsedMs: number) => void;

/** Filled in by optional modules, so that bundlers can drop those a program does not use. */
export const hooks: {
  sendRequest?(): void;
  keepAlive?(work: Promise<unknown>): void;
  Pending?: typeof PendingCall;
} = {};

/** The pending calls, indexed by their ID in the engine. */
export const calls: (PendingCall | undefined)[] = [undefined];

/** Polls a call and leaves its outcome in the slots. */
export function poll(call: number, nowMs = NaN): void {
  const { slots } = hot;
  slots[CALL] = call;
  slots[NOW] = nowMs;
  hot.poll();
}

/** Returns the result in the slots or throws its error, then handles the events that the call caused. */
export function result<T>(): T {
  try {
    const outcome = hot.slots[OUTCOME] as number;
    const number = hot.slots[NUMBER];
    if (outcome === FAILED) engine.raise();
    if (outcome <= COUNTED) return (outcome === COUNTED ? number : read(0)) as T;
    if (outcome === PART_DENIED) return { allowed: false, decisions: [], refusal: read(0), index: number } as T;
    const decisions: Decision[] = [];
    for (; ; hot.poll()) {
      for (let index = 0; index < (hot.slots[LENGTH] as number); index++) decisions.push(read(index));
      if (hot.slots[OUTCOME] !== CONTINUED) return { allowed: true, decisions, refusal: null, index: null } as T;
    }
  } finally {
    drainEvents();
  }
}

/** Schedules the calls that were woken, and dispatches the requests and warnings of stores. */
export function drainEvents(): void {
  for (;;) {
    hot.events();
    const { slots } = hot;
    const end = LIST + (slots[LENGTH] as number);
    for (let at = LIST; at < end; at++) calls[slots[at] as number]?.schedule();
    if (slots[NUMBER] === 1) dispatchStores();
    else if (slots[OUTCOME] !== CONTINUED) return;
  }
}

function dispatchStores(): void {
  for (const warning of storeWarnings()) reportLater(warning);
  hooks.sendRequest?.();
}

/** Starts a call that waits for permits, and returns a promise of its result. */
export function wait<T>(target: CallTarget, signal: AbortSignal | undefined, start: Start): Promise<T> {
  return callAsync(target, start, true, signal);
}

/** Starts a call and returns a promise of its result. */
export function callAsync<T>(target: CallTarget, start: Start, waits = false, signal?: AbortSignal): Promise<T> {
  try {
    start(0);
    if (hot.slots[OUTCOME] !== SLEEPS) return Promise.resolve(result<T>());
  } catch (error) {
    return Promise.reject(error);
  }
  const Pending = hooks.Pending ?? PendingCall;
  const call = new Promise<T>((resolve, reject) => new Pending(target, resolve, reject, signal).begin(start, waits));
  // A call whose request has ended would be handed the turn and never take it. One that waits has a heartbeat instead.
  if (target.hasQueue && !waits && !target.endsWithRequest) hooks.keepAlive?.(call);
  return call;
}

/** The calls that were woken, in FIFO order. */
const due: PendingCall[] = [];

async function runDue(): Promise<void> {
  await undefined;
  for (let index = 0; index < due.length; index++) {
    const call = due[index] as PendingCall;
    // Let the previous caller resume first, because it may abort this call.
    if (call.forget !== undefined) await undefined;
    call.advance();
  }
  due.length = 0;
}

/** A call that has no result yet. */
export class PendingCall implements Sleeper {
  atMs = 0;
  index = -1;
  /** The call's ID in the engine, or 0 once it has finished. */
  number = 0;
  /** Stops listening to the signal. */
  readonly forget: (() => void) | undefined;
  protected isDue = false;
  #hasGrace = false;
  readonly #resolve: (value: never) => void;
  readonly #reject: (error: unknown) => void;

  constructor(
    protected readonly target: CallTarget,
    resolve: (value: never) => void,
    reject: (error: unknown) => void,
    signal: AbortSignal | undefined,
  ) {
    this.#resolve = resolve;
    this.#reject = reject;
    this.forget = signal && onAbort(signal, () => this.fail(signal.reason));
  }

  /** Adopts the call in the slots. The arguments are for edge workers, which may have to restart it. */
  begin(_start: Start, _waits: boolean): void {
    if (hot.slots[OUTCOME] === SLEEPS) calls[(this.number = (hot.slots[CALL] as number) | 0)] = this;
    this.#follow();
  }

  /** Runs when the call's timer fires. */
  wake(): void {
    if (!this.#hasGrace) return this.schedule();
    // If this thread was busy, the reply may have arrived without being read. Allow one more tick before timing out.
    this.#hasGrace = false;
    this.sleep(1);
  }

  /** Schedules a poll in a microtask. */
  schedule(): void {
    if (!this.isDue && due.push(this) === 1) void runDue();
    this.isDue = true;
  }

  advance(): void {
    this.isDue = false;
    if (this.number === 0) return;
    try {
      this.target.checkAlive();
      poll(this.number, this.target.now());
      this.#follow();
    } catch (error) {
      this.fail(error);
    }
  }

  /** Removes the call from the engine, which rolls back any permits that it took. */
  cancel(): void {
    const { number } = this;
    this.#leave();
    // After a WebAssembly trap, `cancel` does nothing and returns true.
    if (number !== 0 && !(engine.cancel(number, this.target.manualClock?.nowMs ?? NaN) as unknown)) drainEvents();
  }

  protected fail(error: unknown): void {
    this.forget?.();
    this.#reject(error);
    this.cancel();
  }

  protected sleep(waitMs: number): void {
    const clock = this.target.manualClock;
    if (clock === undefined) return setAlarm(this, waitMs);
    this.atMs = clock.nowMs + waitMs;
    sleepersOf(clock).add(this);
  }

  #follow(): void {
    if (hot.slots[OUTCOME] === SLEEPS) {
      this.#hasGrace = this.target.hasClient;
      this.sleep(hot.slots[SLEEP] as number);
      drainEvents();
    } else {
      this.#leave();
      this.forget?.();
      this.#resolve(result());
    }
  }

  #leave(): void {
    calls[this.number] = undefined;
    this.number = 0;
    this.stopSleeping();
  }

  stopSleeping(): void {
    const clock = this.target.manualClock;
    if (clock === undefined) clearAlarm(this);
    else sleepersOf(clock).delete(this);
  }
}
