// Limiters in a store behind a network. The native addon asks the store, and JavaScript gets the answer later.
import { holdProcess } from "./alarm.js";
import { onAbort } from "./abort.js";
import { begin } from "./call.js";
import { type Decision, given, read as readDecision } from "./decision.js";
import { ANSWER, COST, COUNT, LIMITER, LIST, NOW, VERBS, WAITERS, engine } from "./engine.js";
import { answer, duration, integer, raise } from "./error.js";
import { listen } from "./events.js";
import { type KeyLike, encode } from "./key.js";
import { Limiter, type Stats, numberOf, readStats } from "./limiter.js";
import type { Policy } from "./policy.js";
import type { SharedLimiter, SharedOptions } from "./shared.js";
import { type ConsumeOptions, checkConsume } from "./waiting.js";
import { report } from "./warning.js";

type Verb = (typeof VERBS)[number];

/** What `answered` returns. */
const [NOTHING, DECISION, , WARNING] = [0, 1, 2, 3];

/** The calls without an answer, by number. */
const calls = new Map<number, { resolve(value: never): void; reject(error: unknown): void }>();

/** Returns the answer of a call. The process lives until then. */
export function answerOf<T>(call: number): Promise<T> {
  return new Promise((resolve, reject) => {
    calls.set(call, { resolve, reject });
    holdProcess(true);
  });
}

function end(call: number) {
  const ended = calls.get(call);
  calls.delete(call);
  if (calls.size === 0) holdProcess(false);
  return ended;
}

/** Reads all answers that have come. */
export function readAnswers(): void {
  for (;;) {
    engine.answered();
    const what = engine.slots[ANSWER] as number;
    if (what === NOTHING) return;
    if (what === WARNING) {
      report({ code: "store", message: engine.text() });
      continue;
    }
    const call = end(engine.slots[COUNT] as number);
    try {
      const value = what === DECISION ? readDecision(0, false) : what < 0 ? raise() : engine.slots[LIST];
      call?.resolve(value as never);
    } catch (error) {
      call?.reject(error);
    }
  }
}

const collected = new FinalizationRegistry<number>((limiter) => run(limiter, "free"));

function run(limiter: number, verb: Verb): void {
  engine.slots[LIMITER] = limiter;
  engine.slots[LIST] = VERBS.indexOf(verb);
  engine.runRemote();
}

/** A limiter at an address or in a cluster. */
export class RemoteLimiter implements SharedLimiter {
  readonly name: string;
  /** Has the policies. */
  readonly #local: Limiter;
  readonly #limiter: number;

  /** `cluster` is its number; 0 for a store with an address. */
  constructor(policies: string | Policy | readonly Policy[], address: string, cluster: number, options: SharedOptions) {
    const { name, deadlineMs, onStoreError = "allow", refusalMemoryMs, maxIdentities, maxWaiters } = options;
    const deadline = deadlineMs === undefined ? NaN : duration("deadlineMs", deadlineMs);
    const memory = refusalMemoryMs === undefined ? NaN : duration("refusalMemoryMs", refusalMemoryMs);
    this.name = name;
    this.#local = new Limiter(policies, { maxIdentities, maxWaiters });
    const texts = encode([address, name, String(onStoreError)]);
    const { slots } = engine;
    slots[LIMITER] = numberOf(this.#local);
    slots[COUNT] = 3;
    slots[NOW] = deadline;
    slots[COST] = memory;
    slots[WAITERS] = maxWaiters ?? NaN;
    slots[LIST] = cluster;
    engine.openStore(texts);
    this.#limiter = answer();
    collected.register(this, this.#limiter);
    listen(readAnswers);
  }

  get policies(): readonly Policy[] {
    return this.#local.policies;
  }

  /** Starts a call, and returns its number. */
  #start(verb: Verb, key: KeyLike, cost = 1, nowMs = NaN, timeoutMs = 0, decision?: Decision): number {
    const bytes = begin(this.#limiter, key, nowMs, cost, decision);
    engine.slots[LIST] = VERBS.indexOf(verb);
    engine.slots[LIST + 1] = timeoutMs;
    engine.ask(bytes);
    return answer();
  }

  async check(key: KeyLike, cost = 1): Promise<Decision> {
    return answerOf(this.#start("check", key, cost));
  }

  async checkAt(key: KeyLike, nowMs: number, cost = 1): Promise<Decision> {
    return answerOf(this.#start("check", key, cost, integer("now_ms", nowMs)));
  }

  async consume(key: KeyLike, options: ConsumeOptions): Promise<Decision> {
    const { cost, timeoutMs, signal } = checkConsume(options);
    const call = this.#start("wait", key, cost, NaN, timeoutMs);
    const forget = signal && onAbort(signal, () => {
      engine.slots[COUNT] = call;
      engine.cancel();
      end(call)?.reject(signal.reason);
    });
    try {
      return await answerOf<Decision>(call);
    } finally {
      forget?.();
    }
  }

  close(): void {
    run(this.#limiter, "close");
  }

  async peek(key: KeyLike, cost = 1): Promise<Decision> {
    return answerOf(this.#start("peek", key, cost));
  }

  async remaining(key: KeyLike): Promise<number> {
    return answerOf(this.#start("remaining", key));
  }

  async refund(key: KeyLike, decision: Decision): Promise<number> {
    return answerOf(this.#start("refund", key, 1, NaN, 0, given(decision)));
  }

  async reset(key: KeyLike): Promise<boolean> {
    return (await answerOf<number>(this.#start("reset", key))) === 1;
  }

  async clear(): Promise<void> {
    await answerOf(this.#start("clear", "all"));
  }

  async ready(timeoutMs: number): Promise<void> {
    await answerOf(this.#start("ready", "none", 1, NaN, checkConsume({ timeoutMs }).timeoutMs));
  }

  stats(): Stats {
    run(this.#limiter, "stats");
    answer();
    return readStats(true);
  }

  toString(): string {
    return this.#local.toString();
  }
}
