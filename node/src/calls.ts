// Reads the results of calls, and moves on those that have none yet. Rust says how long each sleeps, and wakes it.
import { onAbort } from "./abort.js";
import { clearAlarm, setAlarm } from "./alarm.js";
import {
  CALL, CONTINUED, COUNTED, FAILED, LENGTH, LIST, NOW, NUMBER, OUTCOME, PART_REFUSED, SLEEP, SLEEPS,
} from "./border.js";
import { type ManualClock, sleepersOf } from "./clock.js";
import { type Decision, read } from "./decision.js";
import { engine, hot } from "./engine.js";
import type { Sleeper } from "./sleepers.js";
import { report } from "./warning.js";

/** What a call needs of its limiters. */
export interface Subject {
  /** Returns their time; NaN for the system's. */
  now(): number;
  /** Throws if one of them was disposed of. */
  checkAlive(): void;
  readonly manualClock: ManualClock | undefined;
  /** Whether answers of a store come through the event loop. */
  readonly hasClient: boolean;
}

/** Begins a call, whose outcome is then in the slots. If it has to begin again, it gets the time since the first try. */
export type Start = (elapsedMs: number) => void;

/** What other files add, so that a program without them does not contain them. */
export const hooks: { sendRequest?(): void; Call?: typeof Call } = {};

/** The calls without an answer, by the engine's number. */
export const calls: (Call | undefined)[] = [undefined];

/** Moves a call on. Its outcome is then in the slots. */
export function poll(call: number, nowMs = NaN): void {
  const { slots } = hot;
  slots[CALL] = call;
  slots[NOW] = nowMs;
  hot.poll();
}

/** Returns the result in the slots, or throws. Then it does what the call has caused. */
export function result<T>(): T {
  try {
    return readResult() as T;
  } finally {
    readNews();
  }
}

function readResult(): unknown {
  const [outcome, number] = [hot.slots[OUTCOME] as number, hot.slots[NUMBER]];
  if (outcome === FAILED) engine.raise();
  if (outcome <= COUNTED) return outcome === COUNTED ? number : read(0);
  if (outcome === PART_REFUSED) return { allowed: false, decisions: [], refusal: read(0), index: number };
  const decisions: Decision[] = [];
  for (; ; hot.poll()) {
    for (let index = 0; index < (hot.slots[LENGTH] as number); index++) decisions.push(read(index));
    if (hot.slots[OUTCOME] !== CONTINUED) return { allowed: true, decisions, refusal: null, index: null };
  }
}

/** Wakes the calls that can go on, and passes on the requests and warnings of stores. */
export function readNews(): void {
  for (;;) {
    hot.news();
    const { slots } = hot;
    const end = LIST + (slots[LENGTH] as number);
    for (let at = LIST; at < end; at++) calls[slots[at] as number]?.schedule();
    if (slots[NUMBER] === 1) serveStores();
    else if (slots[OUTCOME] !== CONTINUED) return;
  }
}

function serveStores(): void {
  // Later, so that an error of the program's function does not become that of a call.
  for (const message of engine.warnings()) void Promise.resolve({ code: "store", message }).then(report);
  hooks.sendRequest?.();
}

/** Begins a call and returns the promise of its result. */
export function later<T>(subject: Subject, start: Start): Promise<T> {
  return promise(subject, start, false, undefined);
}

/** Does the same for a call that waits for permits. */
export function wait<T>(subject: Subject, signal: AbortSignal | undefined, start: Start): Promise<T> {
  return promise(subject, start, true, signal);
}

function promise<T>(subject: Subject, start: Start, waits: boolean, signal: AbortSignal | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    start(0);
    if (hot.slots[OUTCOME] !== SLEEPS) resolve(result());
    else new (hooks.Call ?? Call)(subject, resolve, reject, signal).begin(start, waits);
  });
}

/** The calls that were woken, in their order. */
const due: Call[] = [];

async function runDue(): Promise<void> {
  await undefined;
  for (let index = 0; index < due.length; index++) {
    const call = due[index] as Call;
    // The caller that was served before goes on first, because it can abort this call.
    if (call.forget !== undefined) await undefined;
    call.advance();
  }
  due.length = 0;
}

/** A call that has no answer yet. */
export class Call implements Sleeper {
  atMs = 0;
  index = -1;
  /** The engine's number; 0 after the end. */
  number = 0;
  /** Stops listening to the signal. */
  readonly forget: (() => void) | undefined;
  protected isDue = false;
  #hasOvertime = false;

  constructor(
    protected readonly subject: Subject,
    private readonly resolve: (value: never) => void,
    private readonly reject: (error: unknown) => void,
    signal: AbortSignal | undefined,
  ) {
    this.forget = signal && onAbort(signal, () => this.fail(signal.reason));
  }

  /** Takes the call in the slots. Only a worker needs to keep how it began. */
  begin(_start: Start, _waits: boolean): void {
    if (hot.slots[OUTCOME] === SLEEPS) calls[(this.number = (hot.slots[CALL] as number) | 0)] = this;
    this.#follow();
  }

  /** Its time has come. */
  wake(): void {
    if (!this.#hasOvertime) return this.schedule();
    // If this thread was busy, the answer may have come but was not read yet. So the next turn decides.
    this.#hasOvertime = false;
    this.sleep(1);
  }

  /** Has it polled soon. */
  schedule(): void {
    if (!this.isDue && due.push(this) === 1) void runDue();
    this.isDue = true;
  }

  advance(): void {
    this.isDue = false;
    if (this.number === 0) return;
    try {
      this.subject.checkAlive();
      poll(this.number, this.subject.now());
      this.#follow();
    } catch (error) {
      this.fail(error);
    }
  }

  /** Removes it from the engine, which gives back what it has taken. */
  cancel(): void {
    const { number } = this;
    this.#leave();
    // In wasm that has trapped it does nothing, and returns true.
    if (number !== 0 && !(engine.cancel(number, this.subject.manualClock?.nowMs ?? NaN) as unknown)) readNews();
  }

  protected fail(error: unknown): void {
    this.forget?.();
    this.reject(error);
    this.cancel();
  }

  protected sleep(waitMs: number): void {
    const clock = this.subject.manualClock;
    if (clock === undefined) return setAlarm(this, waitMs);
    this.atMs = clock.nowMs + waitMs;
    sleepersOf(clock).add(this);
  }

  #follow(): void {
    if (hot.slots[OUTCOME] === SLEEPS) {
      this.#hasOvertime = this.subject.hasClient;
      this.sleep(hot.slots[SLEEP] as number);
      readNews();
    } else {
      this.#leave();
      this.forget?.();
      this.resolve(result());
    }
  }

  #leave(): void {
    calls[this.number] = undefined;
    this.number = 0;
    const clock = this.subject.manualClock;
    if (clock === undefined) clearAlarm(this);
    else sleepersOf(clock).delete(this);
  }
}
