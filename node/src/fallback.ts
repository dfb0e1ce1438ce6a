// What a limiter answers while its store cannot be used. The rules are those of `core/src/driver`, which decides for
// stores behind an address; these are for functions, in both builds.
import type { Decision } from "./decision.js";
import { fail } from "./error.js";
import { report } from "./warning.js";

/** What a call answers if the store cannot be used. `"local"` counts in this process. */
export type OnStoreError = "allow" | "deny" | "local";

/** After so many failures in a row, or silence for a deadline, the store is tried once a second only. */
const MAX_FAILURES = 5;
const RETRY_MS = 1000;

const EFFECTS = { allow: "calls are allowed", deny: "calls are denied", local: "this process counts alone" };

/** A timer that is later than this shows that the process is busy, not the store. */
const LATE_MS = 100;

/** Why a call has no count. */
export interface Failure {
  /** A busy store works, so this process counts in its place. */
  readonly reason: "busy" | "failed";
  readonly cause: string;
}

/** Asks a store, says when one that fails is tried, and reports at most once a second. Times are monotonic. */
export class Health {
  readonly #store: string;
  /** Failures since the last success. */
  #failures = 0;
  #successes = 0;
  #last: Failure = { reason: "failed", cause: "" };
  #retryAtMs = 0;
  readonly #warnAtMs = { busy: 0, failed: 0 };
  #isReported = false;

  constructor(name: string) {
    this.#store = `the store of the limit ${JSON.stringify(name)} (a function)`;
  }

  /** Returns the last failure if the store must not be tried now. One call a second still tries it. */
  skipped(): Failure | undefined {
    if (this.#failures < MAX_FAILURES) return undefined;
    const nowMs = performance.now();
    if (nowMs < this.#retryAtMs) return this.#last;
    this.#retryAtMs = nowMs + RETRY_MS;
    return undefined;
  }

  /**
   * Returns the count, or why there is none at the deadline. A late answer still tells whether the store works. Silence for
   * less than the limiter's whole deadline is no failure.
   */
  ask(count: Promise<number>, deadlineMs: number, isShortened = false): Promise<number | Failure> {
    const [successes, endsAtMs] = [this.#successes, performance.now() + deadlineMs];
    return new Promise((resolve) => {
      const giveUp = () => {
        const cause = `no answer after ${deadlineMs} ms`;
        const isBusy = isShortened || this.#successes > successes || performance.now() > endsAtMs + LATE_MS;
        resolve(isBusy ? { reason: "busy", cause } : this.#fail(cause, MAX_FAILURES));
      };
      // If this thread was busy, the answer may have come but was not read yet. So the next turn decides.
      let timer = setTimeout(() => (timer = setTimeout(giveUp)), deadlineMs);
      const end = (answer: number | Failure) => (clearTimeout(timer), resolve(answer));
      count.then(
        (count) => (end(count), this.#succeed()),
        (error) => end(this.#fail(error instanceof Error ? error.message : String(error), 1)),
      );
    });
  }

  #succeed(): void {
    this.#failures = 0;
    this.#successes += 1;
    if (!this.#isReported) return;
    this.#isReported = false;
    report({ code: "store", message: `${this.#store} works again` });
  }

  #fail(cause: string, failures: number): Failure {
    this.#failures += failures;
    this.#retryAtMs = performance.now() + RETRY_MS;
    return (this.#last = { reason: "failed", cause });
  }

  /** Reports that a call was decided by this rule. */
  report({ reason, cause }: Failure, rule: OnStoreError): void {
    const nowMs = performance.now();
    if (nowMs < this.#warnAtMs[reason]) return;
    this.#warnAtMs[reason] = nowMs + RETRY_MS;
    this.#isReported ||= reason === "failed";
    const state = reason === "busy" ? "is busy" : "cannot be used";
    report({ code: "store", message: `${this.#store} ${state}, so ${EFFECTS[rule]}: ${cause}` });
  }

  notReady({ cause }: Failure): never {
    fail("not_ready", "store", `${this.#store} is not ready: ${cause}`);
  }
}

/** Returns the answer without a store: allowed, or denied for a second. */
export function answerWithout(isAllowed: boolean, limit: number, cost: number, atMs: number): Decision {
  const waitMs = isAllowed ? 0 : RETRY_MS;
  const kind = isAllowed ? "allowed" : "denied";
  return {
    kind, allowed: isAllowed, limit, remaining: 0, retryAfterMs: waitMs, resetAfterMs: waitMs, policy: 0, cost, atMs,
    degraded: true, decidedBy: "nobody",
  };
}

/** More keys than this are not remembered. */
const MAX_KEYS = 10_000;
/** How long room is not looked for again after none was found. */
const PAUSE_MS = 100;

interface Refusal {
  readonly decision: Decision;
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Refusals that this process remembers, so that a key under attack does not ask the store each time. */
export class Refusals {
  readonly #memoryMs: number;
  readonly #refusals = new Map<string, Refusal>();
  #fullUntilMs = 0;

  /** While the store works, each refusal answers for at most `memoryMs`. */
  constructor(memoryMs: number) {
    this.#memoryMs = memoryMs;
  }

  /** Returns the refusal of a key as it is now. Without the store a refusal holds beyond `memoryMs`. */
  find(key: string, hasStore: boolean): Decision | undefined {
    const refusal = this.#refusals.get(key);
    if (refusal === undefined) return undefined;
    const nowMs = performance.now();
    if (nowMs >= refusal.untilMs) {
      this.#refusals.delete(key);
      return undefined;
    }
    const { decision, fromMs } = refusal;
    const elapsedMs = Math.floor(nowMs - fromMs);
    if (hasStore && elapsedMs >= this.#memoryMs) return undefined;
    return {
      ...decision,
      atMs: decision.atMs + elapsedMs,
      resetAfterMs: Math.max(0, decision.resetAfterMs - elapsedMs),
      retryAfterMs: Math.max(1, (decision.retryAfterMs as number) - elapsedMs),
    };
  }

  /** Remembers a decision if it is a refusal that stays true for a while. */
  remember(key: string, decision: Decision): void {
    if (decision.kind !== "denied") return;
    const nowMs = performance.now();
    // `remaining` changes after `resetAfterMs`.
    const validMs = Math.min(decision.resetAfterMs, decision.retryAfterMs as number);
    if (this.#refusals.size >= MAX_KEYS && nowMs >= this.#fullUntilMs) {
      for (const [other, { fromMs, untilMs }] of this.#refusals) {
        if (nowMs >= Math.min(untilMs, fromMs + this.#memoryMs)) this.#refusals.delete(other);
      }
      this.#fullUntilMs = nowMs + PAUSE_MS;
    }
    if (this.#refusals.size >= MAX_KEYS) return;
    this.#refusals.set(key, { decision, fromMs: nowMs, untilMs: nowMs + validMs });
  }
}
