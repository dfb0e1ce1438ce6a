import { begin, decision } from "./call.js";
import type { Decision, Kind } from "./decision.js";
import { COST, LIMITER, LIST, NOW, engine } from "./engine.js";
import { answer, duration, fail, integer, refuse, show } from "./error.js";
import { Health, type OnStoreError, Refusals, answerWithout } from "./fallback.js";
import type { KeyLike } from "./key.js";
import { Limiter, type Stats, numberOf } from "./limiter.js";
import type { FixedWindow, Policy } from "./policy.js";
import type { SharedLimiter, SharedOptions } from "./shared.js";
import { checkConsume } from "./waiting.js";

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
/** The pause between two tries of `ready`. */
const PAUSE_MS = 50;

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
  /** Has the policy, and decides while the store is busy. */
  readonly #local: Limiter;
  readonly #limit: number;
  /** The engine's number for what is counted. */
  readonly #counts: number;
  readonly #health: Health;
  readonly #refusals: Refusals;
  readonly #stats: Record<Kind, number> = { allowed: 0, denied: 0, saturated: 0, exceeds_limit: 0 };
  readonly #withoutStore = { busy: 0, failed: 0 };

  constructor(policies: string | Policy | readonly Policy[], store: Increment, options: SharedOptions) {
    const { name, deadlineMs = 1000, onStoreError = "allow", refusalMemoryMs = 1000, maxIdentities } = options;
    if (!["allow", "deny", "local"].includes(onStoreError)) {
      fail("malformed", "onStoreError", `onStoreError is ${show(onStoreError)}, must be allow, deny or local`);
    }
    this.name = name;
    this.#store = store;
    this.#deadlineMs = Math.min(duration("deadlineMs", deadlineMs), MAX_TIMER_MS);
    this.#onStoreError = onStoreError;
    this.#health = new Health(name);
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
    const hit = this.#hit(key, nowMs, cost);
    const [counted] = hit;
    if (cost < 1 || cost >= 2 ** 32) refuse("cost", cost);
    if (cost !== 1) fail("unsupported", "cost", "this store counts single calls only, so cost must be 1");
    const remembered = remembers ? this.#refusals.find(counted, true) : undefined;
    const decision = remembered ?? (await this.#ask(hit, nowMs));
    if (remembers && remembered === undefined && !decision.degraded) this.#refusals.remember(counted, decision);
    this.#stats[decision.kind] += 1;
    return decision;
  }

  /** Returns the arguments for the store. */
  #hit(key: KeyLike, nowMs: number, cost: number): Parameters<Increment> {
    engine.hit(begin(this.#counts, key, nowMs, cost));
    answer();
    const { slots } = engine;
    const [window, expiresAtMs] = [slots[LIST] as number, slots[LIST + 1] as number];
    return [engine.text(), window, expiresAtMs];
  }

  async #count(hit: Parameters<Increment>): Promise<number> {
    const count = await this.#store(...hit);
    const isCount = typeof count === "bigint" || Number.isSafeInteger(count);
    if (!isCount || count < 1) throw new Error(`store returned ${show(count)}, must return the new count`);
    return Number(count);
  }

  /** Asks the store; decides without it if it fails, is skipped or does not answer before the deadline. */
  async #ask(hit: Parameters<Increment>, nowMs: number): Promise<Decision> {
    // A cost above the limit needs no store.
    if (this.#limit === 0) return this.#decide(1, nowMs);
    const answer = this.#health.skipped() ?? (await this.#health.ask(this.#count(hit), this.#deadlineMs));
    if (typeof answer === "number") return this.#decide(answer, nowMs);
    const rule = answer.reason === "busy" && this.#onStoreError === "allow" ? "local" : this.#onStoreError;
    this.#withoutStore[answer.reason] += 1;
    this.#health.report(answer, rule);
    if (rule !== "local") return answerWithout(rule === "allow", this.#limit, 1, nowMs);
    const [key] = hit;
    const refusal = this.#refusals.find(key, false);
    return { ...(refusal ?? this.#local.checkAt(key, nowMs)), degraded: true, decidedBy: refusal ? "store" : "local" };
  }

  async ready(timeoutMs: number): Promise<void> {
    const endsAtMs = performance.now() + checkConsume({ timeoutMs }).timeoutMs;
    for (;;) {
      engine.now();
      const count = this.#count(this.#hit("ratelimit-ready-0", answer(), 1));
      const leftMs = Math.max(PAUSE_MS, Math.ceil(endsAtMs - performance.now()));
      const found = await this.#health.ask(count, Math.min(leftMs, this.#deadlineMs), leftMs < this.#deadlineMs);
      if (typeof found === "number") return;
      if (performance.now() + PAUSE_MS > endsAtMs) this.#health.notReady(found);
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    }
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
    return { allowed, denied, saturated, exceedsLimit, ...this.#withoutStore };
  }

  toString(): string {
    return this.#local.toString();
  }
}

function onlyCounts(): never {
  const can = "check works, but not peek, remaining, refund, reset and clear";
  fail("unsupported", "store", `this store can only count calls: ${can}`);
}
