import { begin, decision } from "./call.js";
import type { Decision, Kind } from "./decision.js";
import { COST, LIMITER, LIST, NOW, engine } from "./engine.js";
import { answer, duration, fail, integer, refuse, show } from "./error.js";
import { Failures, type OnStoreError, Refusals, answerWithout } from "./fallback.js";
import type { KeyLike } from "./key.js";
import { Limiter, type Stats, numberOf } from "./limiter.js";
import type { FixedWindow, Policy } from "./policy.js";
import type { SharedLimiter, SharedOptions } from "./shared.js";

/**
 * A store of the user's own: adds 1 to the count of `key` in the window with this number, and returns the new count. The
 * count can be deleted at `expiresAtMs`, in Unix time. The key is printable ASCII without spaces.
 */
export type Increment = (
  key: string,
  window: number,
  expiresAtMs: number,
) => number | bigint | PromiseLike<number | bigint>;

/** The longest time of a timer. */
const MAX_TIMER_MS = 2 ** 31 - 1;

const collected = new FinalizationRegistry<number>((counts) => {
  engine.slots[LIMITER] = counts;
  engine.freeCounts();
});

/** A limiter whose store can only count calls. */
export class CountedLimiter implements SharedLimiter {
  readonly name: string;
  readonly #store: Increment;
  readonly #deadlineMs: number;
  readonly #onStoreError: OnStoreError;
  /** Has the policy, and decides if `onStoreError` is `"local"`. */
  readonly #local: Limiter;
  readonly #limit: number;
  /** The engine's number for what is counted. */
  readonly #counts: number;
  readonly #failures: Failures;
  readonly #refusals: Refusals;
  readonly #stats: Record<Kind, number> = { allowed: 0, denied: 0, saturated: 0, exceeds_limit: 0 };

  constructor(policies: string | Policy | readonly Policy[], store: Increment, options: SharedOptions) {
    const { name, deadlineMs = 1000, onStoreError = "allow", refusalMemoryMs = 1000, maxIdentities } = options;
    if (!["allow", "deny", "local"].includes(onStoreError)) {
      fail("malformed", "onStoreError", `onStoreError is ${show(onStoreError)}, must be allow, deny or local`);
    }
    this.name = name;
    this.#store = store;
    this.#deadlineMs = Math.min(duration("deadlineMs", deadlineMs), MAX_TIMER_MS);
    this.#onStoreError = onStoreError;
    this.#failures = new Failures(onStoreError);
    this.#refusals = new Refusals(duration("refusalMemoryMs", refusalMemoryMs));
    this.#local = new Limiter(policies, { maxIdentities });
    engine.slots[LIMITER] = numberOf(this.#local);
    engine.makeCounts(name);
    this.#counts = answer();
    collected.register(this, this.#counts);
    this.#limit = (this.policies[0] as FixedWindow).limit;
  }

  get policies(): readonly Policy[] {
    return this.#local.policies;
  }

  async check(key: KeyLike, cost = 1): Promise<Decision> {
    engine.now();
    return this.#check(key, answer(), cost, true);
  }

  async checkAt(key: KeyLike, nowMs: number, cost = 1): Promise<Decision> {
    // Refusals are remembered by the real time.
    return this.#check(key, integer("now_ms", nowMs), cost, false);
  }

  async #check(key: KeyLike, nowMs: number, cost: number, remembers: boolean): Promise<Decision> {
    engine.hit(begin(this.#counts, key, nowMs, cost));
    answer();
    const { slots } = engine;
    const [window, expiresAtMs] = [slots[LIST] as number, slots[LIST + 1] as number];
    const counted = engine.text();
    if (cost < 1 || cost >= 2 ** 32) refuse("cost", cost);
    if (cost !== 1) fail("unsupported", "cost", "this store counts single calls only, so cost must be 1");
    const remembered = remembers ? this.#refusals.find(counted) : undefined;
    const decision = remembered ?? (await this.#ask(counted, window, expiresAtMs, nowMs));
    if (remembers && remembered === undefined && !decision.degraded) this.#refusals.remember(counted, decision);
    this.#stats[decision.kind] += 1;
    return decision;
  }

  /** Asks the store; decides without it if it fails, is skipped or does not answer before the deadline. */
  async #ask(key: string, window: number, expiresAtMs: number, nowMs: number): Promise<Decision> {
    // A cost above the limit needs no store.
    if (this.#limit === 0) return this.#decide(1, nowMs);
    if (!this.#failures.isSkipped()) {
      try {
        const count = await within(this.#deadlineMs, this.#store(key, window, expiresAtMs));
        const isCount = typeof count === "bigint" || Number.isSafeInteger(count);
        if (!isCount || count < 1) throw new Error(`store returned ${show(count)}, must return the new count`);
        this.#failures.end();
        return this.#decide(Number(count), nowMs);
      } catch (error) {
        this.#failures.add(error);
      }
    }
    if (this.#onStoreError === "local") return { ...this.#local.checkAt(key, nowMs), degraded: true };
    return answerWithout(this.#onStoreError === "allow", this.#limit, 1, nowMs);
  }

  /** Decides a call by its count. */
  #decide(count: number, nowMs: number): Decision {
    const { slots } = engine;
    slots[LIMITER] = this.#counts;
    slots[COST] = count;
    slots[NOW] = nowMs;
    engine.decideCount();
    return decision();
  }

  async consume(): Promise<never> {
    fail("unsupported", "store", "this store can only count calls, so check again after retryAfterMs instead of consume");
  }

  close(): void {}

  async peek(): Promise<never> {
    return onlyCounts();
  }

  async remaining(): Promise<never> {
    return onlyCounts();
  }

  async refund(): Promise<never> {
    return onlyCounts();
  }

  async reset(): Promise<never> {
    return onlyCounts();
  }

  async clear(): Promise<never> {
    return onlyCounts();
  }

  stats(): Stats {
    const { allowed, denied, saturated, exceeds_limit: exceedsLimit } = this.#stats;
    return { allowed, denied, saturated, exceedsLimit };
  }

  toString(): string {
    return this.#local.toString();
  }
}

function onlyCounts(): never {
  const can = "check works, but not peek, remaining, refund, reset and clear";
  fail("unsupported", "store", `this store can only count calls: ${can}`);
}

/** Returns the answer, or throws if it does not come in time. */
function within<T>(ms: number, answer: T | PromiseLike<T>): T | Promise<T> {
  if (typeof answer === "number" || typeof answer === "bigint") return answer;
  return new Promise((resolve, reject) => {
    const fail = () => reject(new Error(`no answer after ${ms} ms`));
    // If this thread was busy, the answer may have come but was not read yet. So the next turn decides.
    let timer = setTimeout(() => (timer = setTimeout(fail)), ms);
    const end = () => clearTimeout(timer);
    Promise.resolve(answer).then(
      (value) => (end(), resolve(value)),
      (error) => (end(), reject(error)),
    );
  });
}
