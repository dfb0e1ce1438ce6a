import { engine } from "./engine.js";
import { integer, checkOptions, mistake, wrongType } from "./error.js";

/** At most `limit` permits in each window. Windows are aligned to the clock: a minute begins at second 0. */
export interface FixedWindow {
  readonly algorithm: "fixed_window";
  /** Permits per window, 0 to 2^32 - 1. */
  readonly limit: number;
  /** Length of a window, 1 to 31 622 400 000 (366 days). */
  readonly windowMs: number;
}

/** A bucket that starts full and gains `refill` permits every `refillPeriodMs`, at an even rate. */
export interface TokenBucket {
  readonly algorithm: "token_bucket";
  /** Permits that the bucket holds, 0 to 2^32 - 1. */
  readonly capacity: number;
  /** Permits gained each period, 1 to 2^32 - 1. */
  readonly refill: number;
  /** Length of a period, 1 to 31 622 400 000 (366 days). */
  readonly refillPeriodMs: number;
}

/** At most `limit` permits in any period of `windowMs`, exactly. */
export interface SlidingWindow {
  readonly algorithm: "sliding_window";
  /** Permits per window, 0 to 2^32 - 1; of it and `windowMs` the smaller is at most 100 000. */
  readonly limit: number;
  /** Length of the window, 1 to 31 622 400 000 (366 days). */
  readonly windowMs: number;
}

/** How many permits a key can take. Plain data; its numbers are checked when a limiter is made from it. */
export type Policy = FixedWindow | TokenBucket | SlidingWindow;

/** Text such as `"100/minute"`, a policy or a list of them. */
export type Policies = string | Policy | readonly Policy[];

/** The length of a window, in seconds or milliseconds. */
export type Window =
  | { readonly perSeconds: number; readonly windowMs?: never }
  | { readonly windowMs: number; readonly perSeconds?: never };

/**
 * Makes a fixed window: at most `limit` permits in each window.
 *
 * ```js
 * const policy = fixedWindow({ limit: 100, perSeconds: 60 });
 * assert.equal(new Limiter(policy).toString(), "fixed 100/minute");
 * ```
 */
export function fixedWindow(options: { readonly limit: number } & Window): FixedWindow {
  return windowed("fixed_window", options);
}

/**
 * Makes a token bucket: `capacity` permits at once, then `refillPerSecond` a second, or `refill` every
 * `refillPeriodMs`, at an even rate.
 *
 * ```js
 * const policy = tokenBucket({ capacity: 10, refillPerSecond: 1 });
 * assert.equal(new Limiter(policy).toString(), "bucket 10 + 1/second");
 * ```
 */
export function tokenBucket(
  options: { readonly capacity: number } & (
    | { readonly refillPerSecond: number; readonly refill?: never; readonly refillPeriodMs?: never }
    | { readonly refill: number; readonly refillPeriodMs: number; readonly refillPerSecond?: never }
  ),
): TokenBucket {
  checkOptions(options, "capacity", "refillPerSecond", "refill", "refillPeriodMs", "algorithm");
  const { capacity, refillPerSecond, refill, refillPeriodMs } = options;
  const algorithm = "token_bucket";
  if (refillPerSecond === undefined) return { algorithm, capacity, refill, refillPeriodMs };
  if (refill !== undefined || refillPeriodMs !== undefined) {
    wrongType("refillPerSecond", refillPerSecond, "left out where refill or refillPeriodMs is given");
  }
  return { algorithm, capacity, refill: refillPerSecond, refillPeriodMs: 1000 };
}

/**
 * Makes a sliding window: at most `limit` permits in any period of that length, exact to the millisecond.
 *
 * ```js
 * const policy = slidingWindow({ limit: 3, windowMs: 3_600_000 });
 * assert.equal(new Limiter(policy).toString(), "sliding 3/hour");
 * ```
 */
export function slidingWindow(options: { readonly limit: number } & Window): SlidingWindow {
  return windowed("sliding_window", options);
}

/** Makes a policy with a window. The options can be such a policy, so `algorithm` is allowed. */
function windowed<A extends "fixed_window" | "sliding_window">(
  algorithm: A,
  options: { readonly limit: number } & Window,
) {
  if (typeof options === "number") {
    const name = algorithm === "fixed_window" ? "fixedWindow" : "slidingWindow";
    mistake("options", `write ${name}({ limit: ${options}, perSeconds: 60 })`);
  }
  checkOptions(options, "limit", "perSeconds", "windowMs", "algorithm");
  const { limit, perSeconds, windowMs } = options;
  if (perSeconds === undefined) return { algorithm, limit, windowMs: windowMs as number };
  if (windowMs !== undefined) wrongType("windowMs", windowMs, "left out where perSeconds is given");
  if (typeof perSeconds !== "number") wrongType("perSeconds", perSeconds, "a number");
  return { algorithm, limit, windowMs: milliseconds(perSeconds) };
}

/** Converts seconds to milliseconds. A number such as 0.07 is not exact in binary, but 70 ms are meant. */
function milliseconds(seconds: number): number {
  const whole = Math.round(seconds * 1000);
  return whole / 1000 === seconds ? whole : seconds * 1000;
}

/** The algorithms by number, with the order of their values in a list. */
const SHAPES = [
  ["fixed_window", [["limit", "limit"], ["windowMs", "window_ms"]]],
  ["token_bucket", [["capacity", "capacity"], ["refill", "refill"], ["refillPeriodMs", "refill_period_ms"]]],
  ["sliding_window", [["limit", "limit"], ["windowMs", "window_ms"]]],
] as const;

/** Numbers of a policy in a list. */
const POLICY_LENGTH = 4;
const MOST_POLICIES = 4;

/** Returns policies as the engine reads them. Too many are not read: their number alone is an error. */
export function numbersOf(given: Policies): Float64Array {
  if (typeof given === "string") return new Float64Array(engine.parse(given));
  const policies: Policy[] = Array.isArray(given) ? [...given] : [given];
  if (policies.length > MOST_POLICIES) return new Float64Array(POLICY_LENGTH * policies.length);
  const numbers = policies.flatMap((policy) => {
    const algorithm = SHAPES.findIndex(([name]) => name === policy?.algorithm);
    const shape = SHAPES[algorithm] ?? wrongPolicy(policy, policies);
    const members = policy as unknown as Record<string, unknown>;
    const values = shape[1].map(([name, field]) => {
      const value = members[name];
      // The engine has its own error for a fraction of a millisecond.
      return field.endsWith("_ms") && isFraction(value) ? value : integer(field, value);
    });
    return [algorithm, ...values, 0].slice(0, POLICY_LENGTH);
  });
  return new Float64Array(numbers);
}

/** Throws an error with what to write instead. */
function wrongPolicy(policy: unknown, all: readonly unknown[]): never {
  if (typeof policy === "string") {
    const text = JSON.stringify(all.join("; "));
    mistake("policies", `in a list each item must be a policy. Write one text: ${text}`);
  }
  const { limit, windowMs } = (policy ?? {}) as Partial<FixedWindow>;
  if (limit !== undefined && windowMs !== undefined) {
    mistake("policies", `write new Limiter(fixedWindow({ limit: ${limit}, windowMs: ${windowMs} }))`);
  }
  wrongType("policies", policy, "text, a policy or a list of policies");
}

function isFraction(value: unknown): value is number {
  return Number.isFinite(value) && !Number.isInteger(value) && (value as number) > 0;
}

/** Reads policies from the engine. */
export function policiesOf(all: Float64Array): Policy[] {
  return Array.from({ length: all.length / POLICY_LENGTH }, (_, index) => {
    const [algorithm, ...numbers] = all.slice(index * POLICY_LENGTH);
    const [name, fields] = SHAPES[algorithm as 0 | 1 | 2];
    const members = fields.map(([member], at) => [member, numbers[at]]);
    return Object.freeze({ algorithm: name, ...Object.fromEntries(members) }) as Policy;
  });
}
