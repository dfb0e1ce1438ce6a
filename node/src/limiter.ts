/// <reference lib="esnext.disposable" preserve="true" />
import { checkMany } from "./batch.js";
import { FAILED, OUTCOME } from "./border.js";
import { poll, readNews, result } from "./calls.js";
import { Counts } from "./counts.js";
import { type Decision, read } from "./decision.js";
import { engine, hot } from "./engine.js";
import { integer, mistake, wrongType } from "./error.js";
import { type KeyLike, encode, isBytes } from "./key.js";
import { native, openLocal, openShared } from "./open.js";
import type { BlockOptions, ConsumeOptions, Handle, Options, Restored, Stats } from "./options.js";
import type { Policy } from "./policy.js";
import { report } from "./warning.js";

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
  readonly #counts: Counts;
  readonly #hasFolder: boolean;

  /**
   * Makes a limiter from text such as `"100/minute"` or `"sliding 5/s; bucket 10 + 1/30s"`, from a policy, or from a
   * list of up to four policies. Throws if the text is wrong or a number is out of range. The error has the field, the
   * value and the allowed range, and for text also the `offset`.
   */
  constructor(policies: string | Policy | readonly Policy[], options: Options = {}) {
    this.#counts = (policies instanceof Counts ? policies : openLocal(policies, options)).belongTo(this);
    this.#hasFolder = this.#counts.traits.store !== undefined;
  }

  /**
   * Opens a limiter that another thread has shared. Both use the same counts. Throws if the handle is from another
   * process. The clock is not shared.
   */
  static open(handle: Handle, options: Pick<Options, "clock"> = {}): Limiter {
    return limiterOf(openShared(handle, options));
  }

  /** Returns the decision in the slots. In memory a decision causes nothing else, so the news are not read. */
  #decision(): Decision {
    return this.#hasFolder || hot.slots[OUTCOME] === FAILED ? result() : read(0);
  }

  /**
   * Decides now, and takes `cost` permits if the call is allowed. `cost` is 1 to 2^32 - 1.
   *
   * The decision is an object, which is always true. So write `if (limiter.check(key).allowed)`, or use `allow`.
   */
  check(key: KeyLike, cost = 1): Decision {
    if ((this as unknown) === undefined) detached("check");
    hot.check(this.#counts.begin(key, this.#counts.now(), cost));
    return this.#decision();
  }

  /** Does the same as `check` at the time `nowMs`. */
  checkAt(key: KeyLike, nowMs: number, cost = 1): Decision {
    hot.check(this.#counts.begin(key, integer("now_ms", nowMs), cost));
    return this.#decision();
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
    return this.#counts.consume(key, options);
  }

  /** Ends the calls that wait in `consume`: they are rejected with the code `closed`, and so are later ones. */
  close(): void {
    this.#counts.close();
  }

  /** Does the same as `check`, and returns only whether the call is allowed. */
  allow(key: KeyLike, cost = 1): boolean {
    if ((this as unknown) === undefined) detached("allow");
    hot.check(this.#counts.begin(key, this.#counts.now(), cost));
    const kind = hot.slots[OUTCOME];
    if (this.#hasFolder || kind === FAILED) result();
    return kind === 0;
  }

  /**
   * Returns the decision that `check` would make, and takes nothing. Do not call it before `check`: `check` is enough.
   */
  peek(key: KeyLike, cost = 1): Decision {
    hot.peek(this.#counts.begin(key, this.#counts.now(), cost));
    return this.#decision();
  }

  /** Does the same as `peek` at the time `nowMs`. */
  peekAt(key: KeyLike, nowMs: number, cost = 1): Decision {
    hot.peek(this.#counts.begin(key, integer("now_ms", nowMs), cost));
    return this.#decision();
  }

  /** Checks each key in order, all at the same time. In Node.js this saves little over single calls. */
  checkMany(keys: readonly KeyLike[], cost = 1): Decision[] {
    return checkMany(this.#counts, keys, cost);
  }

  /**
   * Returns the largest cost that `check` would allow now: 0 if none, also for a new key when the table is full. Do not
   * call it before `check`: another call can take the permits in between.
   */
  remaining(key: KeyLike): number {
    hot.remaining(this.#counts.begin(key, this.#counts.now(), 1));
    return result();
  }

  /** Does the same as `remaining` at the time `nowMs`. */
  remainingAt(key: KeyLike, nowMs: number): number {
    hot.remaining(this.#counts.begin(key, integer("now_ms", nowMs), 1));
    return result();
  }

  /**
   * Gives back the permits of an allowed decision, for example if the work was not done. Returns how many permits were
   * given back: 0 for a refusal, or if their window is over. No limit is ever exceeded, however often you call it.
   */
  refund(key: KeyLike, decision: Decision): number {
    this.#counts.refund(key, decision, this.#counts.now());
    return result();
  }

  /** Does the same as `refund` at the time `nowMs`. */
  refundAt(key: KeyLike, decision: Decision, nowMs: number): number {
    this.#counts.refund(key, decision, integer("now_ms", nowMs));
    return result();
  }

  /**
   * Returns a view: a limiter with the same counts, which judges them by other limits. Call it for each request, with the
   * plan of its customer. Only the limits of windows can differ from this limiter's; a bucket must be equal.
   *
   * ```js
   * const api = new Limiter("sliding 50/day");
   * api.check("ada", 45);
   * assert.equal(api.withLimits("sliding 40/day").allow("ada"), false);
   * assert.equal(api.withLimits("sliding 80/day").remaining("ada"), 35);
   * ```
   */
  withLimits(policies: string | Policy | readonly Policy[]): Limiter {
    return limiterOf(this.#counts.withLimits(policies));
  }

  /**
   * Books a cost that is known only afterwards, also above the limit. A bucket carries the debt on; a window forgets it
   * when it ends.
   */
  charge(key: KeyLike, cost: number): Decision {
    this.#counts.charge(key, this.#counts.now(), cost);
    return result();
  }

  /** Does the same as `charge` at the time `nowMs`. */
  chargeAt(key: KeyLike, nowMs: number, cost: number): Decision {
    this.#counts.charge(key, integer("now_ms", nowMs), cost);
    return result();
  }

  /**
   * Corrects what a decision took to the true cost, from 0. Call it once for a decision. Returns the change: negative if
   * permits came back.
   */
  settle(key: KeyLike, decision: Decision, cost: number): number {
    this.#counts.settle(key, decision, this.#counts.now(), cost);
    return result();
  }

  /** Does the same as `settle` at the time `nowMs`. */
  settleAt(key: KeyLike, decision: Decision, nowMs: number, cost: number): number {
    this.#counts.settle(key, decision, integer("now_ms", nowMs), cost);
    return result();
  }

  /**
   * Lets nothing pass for a key for `ms` milliseconds, and returns the `peek` after that. Blocks neither add up nor
   * shorten each other; `reset` ends one.
   */
  block(key: KeyLike, options: BlockOptions): Decision {
    this.#counts.block(key, this.#counts.now(), options);
    return result();
  }

  /** Does the same as `block` at the time `nowMs`. */
  blockAt(key: KeyLike, nowMs: number, options: BlockOptions): Decision {
    this.#counts.block(key, integer("now_ms", nowMs), options);
    return result();
  }

  /** Removes a key, which then has its full limit. Returns whether it was stored. */
  reset(key: KeyLike): boolean {
    this.#counts.reset(key);
    return result() === 1;
  }

  /** Removes all keys that have their full limit again, and returns how many. This also happens automatically. */
  sweep(): number {
    const nowMs = this.#counts.now();
    return count(engine.sweep(this.#counts.number, nowMs));
  }

  /** Does the same as `sweep` at the time `nowMs`. No later call can have an earlier time. */
  sweepAt(nowMs: number): number {
    return count(engine.sweep(this.#counts.number, integer("now_ms", nowMs)));
  }

  /** Removes all keys. The counts of `stats` stay. */
  clear(): void {
    count(engine.clear(this.#counts.number));
  }

  /** How many keys are stored. */
  get size(): number {
    return count(engine.size(this.#counts.number));
  }

  /** Returns how many decisions of each kind there were since the limiter was made. */
  stats(): Stats {
    return this.#counts.stats();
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
    const nowMs = this.#counts.now();
    return engine.save(this.#counts.number, nowMs);
  }

  /**
   * Removes all keys and loads those that `save` returned. Policies that have changed since then start with their full
   * limit, which causes a warning. Throws a `RangeError` and changes nothing if the bytes are damaged or have a newer
   * format, or if they have more keys than `maxIdentities`.
   */
  restore(bytes: Uint8Array): Restored {
    return this.#restore(bytes, this.#counts.now());
  }

  /** Does what `restore` does, at `nowMs`. */
  restoreAt(bytes: Uint8Array, nowMs: number): Restored {
    return this.#restore(bytes, integer("now_ms", nowMs));
  }

  #restore(bytes: Uint8Array, nowMs: number): Restored {
    if (!isBytes(bytes)) wrongType("bytes", bytes, "the Uint8Array that save returned");
    const [keys = 0, changedPolicies = 0] = engine.restore(this.#counts.number, encode(bytes), nowMs);
    readNews();
    if (changedPolicies > 0) {
      const all = `${changedPolicies} of ${this.policies.length} policies`;
      const message = `changed_policies: ${all} start with their full limit, because no saved policy is equal to them`;
      report({ code: "changed_policies", message });
    }
    return { keys, changedPolicies };
  }

  /** The policies. A decision's `policy` is the index in this list. */
  get policies(): readonly Policy[] {
    return this.#counts.policies;
  }

  /** How many keys can be stored. */
  get maxIdentities(): number {
    return engine.maxIdentities(this.#counts.number);
  }

  /** Returns the policies as text, which makes an equal limiter. */
  toString(): string {
    return this.#counts.text;
  }

  /**
   * Returns a handle with which other threads of this process can open this limiter. Its memory is then never freed.
   * Throws without the native addon, because WebAssembly has one thread.
   */
  share(): Handle {
    const { share, listen } = native("", "share");
    listen();
    return { ratelimit: this.#counts.share(share) };
  }

  /**
   * Frees the memory at once, without waiting for the garbage collector. Every later call throws, also of its views, and so
   * do those that wait. A view ends only itself.
   */
  [Symbol.dispose](): void {
    this.#counts.dispose();
  }
}

/** It is outside of the class, because a bundler renames a class that uses its own name. */
function limiterOf(counts: Counts): Limiter {
  return new Limiter(counts as never);
}

function count(call: number): number {
  poll(call);
  return result();
}

function detached(method: string): never {
  mistake("limiter", `${method} was called without its limiter. Write limiter.${method}(key)`);
}
