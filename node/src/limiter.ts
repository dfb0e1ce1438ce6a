/// <reference lib="esnext.disposable" preserve="true" />
import { begin, decision } from "./call.js";
import { ManualClock, type Clock } from "./clock.js";
import { type Decision, given, read as readDecision } from "./decision.js";
import {
  ANSWER, BATCH, COST, COUNT, LIMITER, LIST, NOW, WAITERS, engine, type Verb,
} from "./engine.js";
import { answer, duration, integer, checkOptions, mistake, raise, wrongType } from "./error.js";
import { listen } from "./events.js";
import { type KeyLike, areText, encode, isBytes, checkKey, read, readKey } from "./key.js";
import { type Policy, read as readPolicies, write as writePolicies } from "./policy.js";
import { type ConsumeOptions, consume, wakeAll, wakeNext } from "./waiting.js";
import { report, tellWarnings } from "./warning.js";

/** How many keys a limiter stores at most, unless the options say otherwise. */
export const DEFAULT_MAX_IDENTITIES = 100_000;

/** Options of a limiter. */
export interface Options {
  /**
   * How many keys can be stored, 1 to 2^32 - 1. When the table is full, new keys are refused and others keep their
   * state.
   */
  readonly maxIdentities?: number | undefined;
  /** How many calls can wait in `consume` at the same time; 10 000 by default. */
  readonly maxWaiters?: number | undefined;
  /** The clock of calls without a time of their own; the system's clock by default. */
  readonly clock?: Clock | undefined;
  /**
   * A folder. All processes of this machine that use the same `path`, `name` and policies share one exact limit. It
   * needs Linux and the native addon.
   */
  readonly path?: string | undefined;
  /** Separates limits in a folder. It is needed with `path`. */
  readonly name?: string | undefined;
  /** How long a call can wait for the folder; 1000 by default. */
  readonly deadlineMs?: number | undefined;
  /** What a call answers if the folder has failed; `"allow"` by default. `"local"` counts in this process. */
  readonly onStoreError?: "allow" | "deny" | "local" | undefined;
}

/** How many decisions of each kind there were since the limiter was made. `peek` does not count. */
export interface Stats {
  readonly allowed: number;
  readonly denied: number;
  readonly saturated: number;
  readonly exceedsLimit: number;
  /** With a folder or a store: how many of these decisions were made without it, because it was busy. */
  readonly busy?: number;
  /** The same, because it had failed. */
  readonly failed?: number;
}

/** Reads the counts that the engine has written. */
export function readStats(hasStore: boolean): Stats {
  const [allowed, denied, saturated, exceedsLimit, busy, failed] = engine.slots.subarray(LIST);
  return { allowed, denied, saturated, exceedsLimit, ...(hasStore && { busy, failed }) } as Stats;
}

/** What `restore` has loaded. */
export interface Restored {
  /** Keys that are stored now. Keys that have their full limit again are left out. */
  readonly keys: number;
  /** Policies that start with their full limit, because no saved policy is equal to them. */
  readonly changedPolicies: number;
}

/** A limiter that other threads of this process can open. It can be sent to a worker thread. */
export interface Handle {
  readonly ratelimit: number;
}

/** The number of a limiter that was ended. The engine has no such limiter. */
const ENDED = 0;

/** The limiters that several processes share. */
const sharedByAll = new WeakSet<object>();

/** Notes that several processes share a limiter. */
export function markShared(limiter: object): void {
  sharedByAll.add(limiter);
}

/** Returns whether this is a limiter that several processes share. */
export function isShared(limiter: unknown): boolean {
  return typeof limiter === "object" && limiter !== null && sharedByAll.has(limiter);
}

/** Returns the engine's number for a limiter. */
export let numberOf: (limiter: Limiter) => number;

const collected = new FinalizationRegistry<number>((limiter) => free(limiter));

/**
 * Limits how many permits each key can take. A limiter has up to four policies, which must all allow a call.
 *
 * Make it once and use it for all requests. Calls are synchronous, except `consume`. A refusal is a decision, not an error.
 * Only wrong arguments throw, a `RangeError` or `TypeError` with a `code`, and then nothing has changed. There is a timer
 * only while calls wait, and you do not have to close a limiter.
 *
 * Methods that end in `At` take the time from you: milliseconds, 0 to 2^52 - 1. Time never goes back for a key. Never
 * pass a time far in the future: it blocks the key until then, or until `clear`.
 *
 * ```js
 * const limiter = new Limiter("5/second; 1000/day");
 * if (!limiter.allow("203.0.113.7")) console.log("refused");
 * ```
 */
export class Limiter {
  #limiter = ENDED;
  #nowMs: (() => number) | undefined;
  #manualClock: ManualClock | undefined;

  static {
    numberOf = (limiter) => limiter.#limiter;
  }

  /**
   * Makes a limiter from text such as `"100/minute"` or `"sliding 5/s; bucket 10 + 1/30s"`, from a policy, or from a
   * list of up to four policies. Throws if the text is wrong or a number is out of range. The error has the field, the
   * value and the allowed range, and for text also the `offset`.
   */
  constructor(policies: string | Policy | readonly Policy[], options: Options = {}) {
    // The last three are only for a limiter in a folder.
    const more = options?.path === undefined ? [] : ["name", "deadlineMs", "onStoreError"];
    checkOptions(options, "maxIdentities", "clock", "path", "maxWaiters", ...more);
    // Options can be getters. They are read before the engine makes a limiter, which an error would leave behind.
    const { maxIdentities, maxWaiters, clock, path, name, deadlineMs, onStoreError } = options;
    checkClock(clock);
    const waiters = checkWaiters(maxWaiters);
    const folder = checkFolder(clock, path, name, deadlineMs, onStoreError);
    if (policies instanceof Opened) {
      this.#hold(policies.limiter, clock);
      return;
    }
    tellWarnings();
    const most = maxIdentities === undefined ? NaN : integer("max_identities", maxIdentities);
    const now = clock === undefined ? NaN : 0; // Says only whose clock it is.
    engine.slots[WAITERS] = waiters;
    if (typeof policies === "string") {
      engine.slots[COST] = most;
      engine.slots[NOW] = now;
      engine.makeFromText(policies);
    } else {
      const list = Array.isArray(policies) ? read(policies) : [policies];
      writePolicies(list);
      engine.slots[COST] = most;
      engine.slots[NOW] = now;
      engine.slots[COUNT] = list.length;
      engine.make();
    }
    const made = answer();
    this.#hold(folder === undefined ? made : openFolder(made, folder, waiters, deadlineMs), clock);
    if (folder !== undefined) markShared(this);
  }

  /**
   * Opens a limiter that another thread has shared. Both use the same counts. Throws if the handle is from another
   * process. The clock is not shared.
   */
  static open(handle: Handle, options: Pick<Options, "clock"> = {}): Limiter {
    const number = handle?.ratelimit;
    if (!Number.isInteger(number)) wrongType("handle", handle, "what share returned");
    checkOptions(options, "clock");
    const { clock } = options;
    checkClock(clock);
    engine.slots[COUNT] = number;
    engine.open();
    const limiter = answer();
    listen(wakeNext);
    return opened(limiter, { clock });
  }

  #hold(limiter: number, clock: Clock | undefined): void {
    this.#manualClock = clock instanceof ManualClock ? clock : undefined;
    this.#nowMs = clock instanceof ManualClock ? () => clock.nowMs : clock;
    this.#limiter = limiter;
    collected.register(this, limiter, this);
  }

  /** Reads the limiter's own clock; NaN stands for the system's, which the engine reads. */
  #now(): number {
    return this.#nowMs === undefined ? NaN : integer("now_ms", this.#nowMs());
  }

  /** Runs a verb without a key. */
  #plain(verb: Verb, nowMs = NaN): number {
    engine.slots[LIMITER] = this.#limiter;
    engine.slots[NOW] = nowMs;
    verb();
    return answer();
  }

  /**
   * Decides now, and takes `cost` permits if the call is allowed. `cost` is 1 to 2^32 - 1.
   *
   * The decision is an object, which is always true. So write `if (limiter.check(key).allowed)`, or use `allow`.
   */
  check(key: KeyLike, cost = 1): Decision {
    if ((this as unknown) === undefined) detached("check");
    engine.check(begin(this.#limiter, key, this.#now(), cost));
    return decision();
  }

  /** Does the same as `check` at the time `nowMs`. */
  checkAt(key: KeyLike, nowMs: number, cost = 1): Decision {
    engine.check(begin(this.#limiter, key, integer("now_ms", nowMs), cost));
    return decision();
  }

  /**
   * Waits until permits are taken, for example before each call of an API that has a limit. Calls that wait for a key are
   * served in their order, but `check` does not wait behind them.
   *
   * The answer is refused, with `timedOut`, if the wait is longer than `timeoutMs`. The promise is rejected only for wrong
   * arguments, if `signal` is aborted, after `close`, and if more calls wait than `maxWaiters`.
   *
   * ```js
   * const limiter = new Limiter("bucket 1 + 100/second");
   * for (const page of [1, 2, 3]) {
   *   const { allowed } = await limiter.consume("api.example.com", { timeoutMs: 5000 });
   *   if (allowed) log.push(`page ${page}`);
   * }
   * assert.equal(log.length, 3);
   * ```
   */
  consume(key: KeyLike, options: ConsumeOptions): Promise<Decision> {
    const [number, now] = [() => this.#limiter, () => this.#now()];
    return consume({ number, now, manualClock: this.#manualClock }, key, options);
  }

  /** Ends the calls that wait in `consume`: they are rejected with the code `closed`, and so are later ones. */
  close(): void {
    this.#plain(engine.close);
    wakeNext();
  }

  /** Does the same as `check`, and returns only whether the call is allowed. */
  allow(key: KeyLike, cost = 1): boolean {
    if ((this as unknown) === undefined) detached("allow");
    engine.check(begin(this.#limiter, key, this.#now(), cost));
    return answer() === 0;
  }

  /**
   * Returns the decision that `check` would make, and takes nothing. Do not call it before `check`: `check` is enough.
   */
  peek(key: KeyLike, cost = 1): Decision {
    engine.peek(begin(this.#limiter, key, this.#now(), cost));
    return decision();
  }

  /** Does the same as `peek` at the time `nowMs`. */
  peekAt(key: KeyLike, nowMs: number, cost = 1): Decision {
    engine.peek(begin(this.#limiter, key, integer("now_ms", nowMs), cost));
    return decision();
  }

  /** Checks each key in order, all at the same time. In Node.js this saves little over single calls. */
  checkMany(keys: readonly KeyLike[], cost = 1): Decision[] {
    if (!Array.isArray(keys)) wrongType("keys", keys, "a list of keys");
    // The engine reads the system's clock once a batch. For several batches it is read here.
    const nowMs = this.#nowMs === undefined && keys.length > BATCH ? this.#plain(engine.now) : this.#now();
    const own = read(keys);
    let runs = own as readonly (string | Uint8Array)[];
    if (!areText(own)) {
      const all = own.map(readKey);
      all.forEach(checkKey);
      if (all.some(Array.isArray)) {
        const at = Number.isNaN(nowMs) ? this.#plain(engine.now) : nowMs;
        // Not by `checkAt`, which a subclass can have replaced.
        return all.map((key) => {
          engine.check(begin(this.#limiter, key, at, cost));
          return decision();
        });
      }
      runs = all.map((key) => (typeof key === "string" ? key : encode(key)));
    }
    integer("cost", cost);
    const decisions = new Array<Decision>(runs.length);
    let from = 0;
    do {
      const batch = runs.length > BATCH ? runs.slice(from, from + BATCH) : runs;
      this.#batch(batch, nowMs, cost, decisions, from);
      from += BATCH;
    } while (from < runs.length);
    return decisions;
  }

  /** Checks one batch of keys, and writes the decisions to a list from an index on. */
  #batch(keys: readonly (string | Uint8Array)[], nowMs: number, cost: number, to: Decision[], from: number): void {
    const { slots } = engine;
    slots[LIMITER] = this.#limiter;
    slots[COST] = cost;
    slots[NOW] = nowMs;
    engine.checkMany(keys);
    answer();
    for (let index = 0; index < keys.length; index++) to[from + index] = readDecision(index);
  }

  /**
   * Returns the largest cost that `check` would allow now: 0 if none, also for a new key when the table is full. Do not
   * call it before `check`: another call can take the permits in between.
   */
  remaining(key: KeyLike): number {
    engine.remaining(begin(this.#limiter, key, this.#now()));
    return answer();
  }

  /** Does the same as `remaining` at the time `nowMs`. */
  remainingAt(key: KeyLike, nowMs: number): number {
    engine.remaining(begin(this.#limiter, key, integer("now_ms", nowMs)));
    return answer();
  }

  /**
   * Gives back the permits of an allowed decision, for example if the work was not done. Returns how many permits were
   * given back: 0 for a refusal, or if their window is over. No limit is ever exceeded, however often you call it.
   */
  refund(key: KeyLike, decision: Decision): number {
    engine.refund(begin(this.#limiter, key, this.#now(), 1, given(decision)));
    return freed();
  }

  /** Does the same as `refund` at the time `nowMs`. */
  refundAt(key: KeyLike, decision: Decision, nowMs: number): number {
    engine.refund(begin(this.#limiter, key, integer("now_ms", nowMs), 1, given(decision)));
    return freed();
  }

  /** Removes a key, which then has its full limit. Returns whether it was stored. */
  reset(key: KeyLike): boolean {
    engine.reset(begin(this.#limiter, key, NaN));
    return freed() === 1;
  }

  /** Removes all keys that have their full limit again, and returns how many. This also happens automatically. */
  sweep(): number {
    return this.#plain(engine.sweep, this.#now());
  }

  /** Does the same as `sweep` at the time `nowMs`. No later call can have an earlier time. */
  sweepAt(nowMs: number): number {
    return this.#plain(engine.sweep, integer("now_ms", nowMs));
  }

  /** Removes all keys. The counts of `stats` stay. */
  clear(): void {
    this.#plain(engine.clear);
    wakeNext();
  }

  /** How many keys are stored. */
  get size(): number {
    return this.#plain(engine.size);
  }

  /** Returns how many decisions of each kind there were since the limiter was made. */
  stats(): Stats {
    this.#plain(engine.stats);
    return readStats(isShared(this));
  }

  /**
   * Returns the state of all keys as bytes, to `restore` it after a restart.
   *
   * A key of more than 64 bytes is saved as its SHA-256, shorter ones as they are: protect the bytes like the keys. Every
   * later version can restore them, in every language.
   *
   * ```js
   * const limiter = new Limiter("2/day");
   * limiter.check("ada");
   * const restarted = new Limiter("2/day");
   * assert.deepEqual(restarted.restore(limiter.save()), { keys: 1, changedPolicies: 0 });
   * assert.equal(restarted.remaining("ada"), 1);
   * ```
   */
  save(): Uint8Array {
    this.#plain(engine.save, this.#now());
    return engine.saved();
  }

  /**
   * Removes all keys and loads those that `save` returned. Policies that have changed since then start with their full
   * limit, which causes a warning. Throws a `RangeError` and changes nothing if the bytes are damaged or have a newer
   * format, or if they have more keys than `maxIdentities`.
   */
  restore(bytes: Uint8Array): Restored {
    return this.#restore(bytes, this.#now());
  }

  /** Does what `restore` does, at `nowMs`. */
  restoreAt(bytes: Uint8Array, nowMs: number): Restored {
    return this.#restore(bytes, integer("now_ms", nowMs));
  }

  #restore(bytes: Uint8Array, nowMs: number): Restored {
    if (!isBytes(bytes)) wrongType("bytes", bytes, "the Uint8Array that save returned");
    const given = encode(bytes);
    engine.slots[LIMITER] = this.#limiter;
    engine.slots[NOW] = nowMs;
    engine.restore(given);
    const keys = answer();
    const changedPolicies = engine.slots[LIST] as number;
    wakeNext();
    if (changedPolicies > 0) {
      const all = `${changedPolicies} of ${this.policies.length} policies`;
      const message = `changed_policies: ${all} start with their full limit, because no saved policy is equal to them`;
      report({ code: "changed_policies", message });
    }
    return { keys, changedPolicies };
  }

  /** The policies. A decision's `policy` is the index in this list. */
  get policies(): readonly Policy[] {
    return Object.freeze(readPolicies(this.#plain(engine.policies)));
  }

  /** How many keys can be stored. */
  get maxIdentities(): number {
    return this.#plain(engine.maxIdentities);
  }

  /** Returns the policies as text, which makes an equal limiter. */
  toString(): string {
    this.#plain(engine.policiesText);
    return engine.text();
  }

  /**
   * Returns a handle with which other threads of this process can open this limiter. Its memory is then never freed.
   * Throws without the native addon, because WebAssembly has one thread.
   */
  share(): Handle {
    const ratelimit = this.#plain(engine.share);
    listen(wakeNext);
    return { ratelimit };
  }

  /** Frees the memory at once, without waiting for the garbage collector. Every later call throws, and so do those that wait. */
  [Symbol.dispose](): void {
    free(this.#limiter);
    collected.unregister(this);
    this.#limiter = ENDED;
    wakeAll();
  }
}

/** Passes a limiter that the engine already has to the constructor. */
class Opened {
  constructor(readonly limiter: number) {}
}

/** Makes a limiter that was opened. Outside of the class, because a bundler renames a class that uses its own name. */
function opened(limiter: number, options: Options): Limiter {
  return new Limiter(new Opened(limiter) as never, options);
}

function detached(method: string): never {
  mistake("limiter", `${method} was called without its limiter. Write limiter.${method}(key)`);
}

/** Returns the path, the name and `onStoreError`, or throws if they are not those of a folder. */
function checkFolder(
  clock: unknown, path: unknown, name: unknown, deadlineMs: unknown, onStoreError: unknown = "allow",
): string[] | undefined {
  if (path === undefined) return undefined;
  if (clock !== undefined) mistake("clock", "clock cannot be given with path: processes that share a limit use one clock");
  const texts = { path, name, onStoreError };
  for (const [field, text] of Object.entries(texts)) if (typeof text !== "string") wrongType(field, text, "a string");
  if (deadlineMs !== undefined) duration("deadlineMs", deadlineMs);
  return Object.values(texts) as string[];
}

/** Replaces a limiter by one in a folder, and returns its number. */
function openFolder(limiter: number, folder: string[], waiters: number, deadlineMs = NaN): number {
  const { slots } = engine;
  slots[WAITERS] = waiters;
  slots[LIMITER] = limiter;
  slots[NOW] = deadlineMs;
  slots[COUNT] = folder.length;
  engine.openFolder(encode(folder));
  if ((engine.slots[ANSWER] as number) < 0) {
    try {
      raise();
    } finally {
      free(limiter);
    }
  }
  const opened = answer();
  const warnings = engine.text().split("\n").filter((line) => line !== "");
  for (const message of warnings) report({ code: "store", message });
  return opened;
}

/** Returns how many calls can wait, or NaN for the default. */
function checkWaiters(waiters: unknown): number {
  if (waiters === undefined) return NaN;
  const isCount = Number.isInteger(waiters) && (waiters as number) >= 0 && (waiters as number) < 2 ** 32;
  return isCount ? (waiters as number) : wrongType("maxWaiters", waiters, "an integer from 0 to 4294967295");
}

/** Throws if this is not a clock. */
function checkClock(clock: unknown): void {
  const fits = clock === undefined || clock instanceof ManualClock || typeof clock === "function";
  if (!fits) wrongType("clock", clock, "a ManualClock or a function");
}

/** Returns the answer of a call that can have given permits back, and wakes the calls that wait for them. */
function freed(): number {
  const result = answer();
  wakeNext();
  return result;
}

function free(limiter: number): void {
  engine.slots[LIMITER] = limiter;
  engine.free();
}
