import { integer, refuse } from "./error.js";
import { Sleepers } from "./sleepers.js";

/** Returns the time in milliseconds, an integer from 0 to 2^52 - 1. */
export type Clock = ManualClock | (() => number);

/** Returns the calls that wait for a time of this clock. */
export let sleepersOf: (clock: ManualClock) => Sleepers;

/**
 * A clock for tests, which you move by hand. Times are in milliseconds, integers from 0 to 2^52 - 1; other values
 * throw. Several limiters can use one clock.
 *
 * ```js
 * const clock = new ManualClock(0);
 * const limiter = new Limiter("1/second", { clock });
 * assert.deepEqual([limiter.allow("ada"), limiter.allow("ada")], [true, false]);
 * clock.advance(1000);
 * assert.equal(limiter.allow("ada"), true);
 * ```
 */
export class ManualClock {
  #nowMs: number;
  readonly #sleepers = new Sleepers();

  static {
    sleepersOf = (clock) => clock.#sleepers;
  }

  /** Creates a clock that shows `nowMs`. */
  constructor(nowMs = 0) {
    this.#nowMs = checked("now_ms", nowMs);
  }

  /** Returns the time. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /** Sets the time, also to an earlier one. */
  set(nowMs: number): void {
    this.#nowMs = checked("now_ms", nowMs);
    this.#sleepers.wakeUntil(this.#nowMs);
  }

  /** Moves the time forward. */
  advance(ms: number): void {
    this.set(this.#nowMs + checked("ms", ms));
  }
}

function checked(field: "now_ms" | "ms", value: number): number {
  const ms = integer(field, value);
  return ms >= 0 && ms < 2 ** 52 ? ms : refuse(field, ms);
}
