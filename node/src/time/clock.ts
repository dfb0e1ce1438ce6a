import { integer, invalid } from "../engine/error.js";
import { Sleepers } from "./sleepers.js";

/**
 * A limiter's time source: a `ManualClock`, or a function that returns the time in milliseconds as an integer from 0 to
 * 2^52 - 1.
 */
export type Clock = ManualClock | (() => number);

/** Not a private field, because a test may give its clock to a reloaded copy of the package. */
const SLEEPERS = Symbol.for("ratelimit-rs.sleepers");

/** Returns the calls that sleep on a manual clock. */
export function sleepersOf(clock: ManualClock): Sleepers {
  return Reflect.get(clock, SLEEPERS);
}

/** Unlike `instanceof`, this also recognizes the clock of another copy of the package. */
export function isManualClock(value: unknown): boolean {
  return typeof value === "object" && value !== null && SLEEPERS in value;
}

/**
 * A clock for tests that only moves when you tell it to. Several limiters can share one.
 *
 * Times are in milliseconds, as integers from 0 to 2^52 - 1. Other values throw.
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

  /**
   * Creates a clock that stands still at the given time.
   *
   * @param nowMs - The initial time in milliseconds. Defaults to 0.
   */
  constructor(nowMs = 0) {
    this.#nowMs = checked("now_ms", nowMs);
    Object.defineProperty(this, SLEEPERS, { value: new Sleepers() });
  }

  /** @internal For `unwrapped`. */
  get ratelimitSelf(): this {
    return this;
  }

  /** The current time in milliseconds. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /**
   * Sets the time, and wakes the `consume` calls that are due by then.
   *
   * @param nowMs - The new time in milliseconds. It may be earlier than the current one.
   */
  set(nowMs: number): void {
    this.#nowMs = checked("now_ms", nowMs);
    sleepersOf(this).wakeUntil(this.#nowMs);
  }

  /**
   * Moves the time forward, and wakes the `consume` calls that are due by then.
   *
   * @param ms - How far to move, in milliseconds.
   */
  advance(ms: number): void {
    this.set(this.#nowMs + checked("ms", ms));
  }
}

function checked(field: "now_ms" | "ms", value: number): number {
  const ms = integer(field, value);
  return ms >= 0 && ms < 2 ** 52 ? ms : invalid(field, ms);
}
