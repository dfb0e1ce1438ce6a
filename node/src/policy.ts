import { engine } from "./engine.js";
import { integer, checkOptions, misuse, wrongType } from "./error.js";

/**
 * A fixed window policy: at most `limit` permits per window. Windows are aligned to the clock, so a minute starts at
 * second 0.
 */
export interface FixedWindow {
  /** Identifies the algorithm. */
  readonly algorithm: "fixed_window";
  /** Permits per window, from 0 to 2^32 - 1. */
  readonly limit: number;
  /** The window length in milliseconds, from 1 to 31,622,400,000 (366 days). */
  readonly windowMs: number;
}

/** A token bucket policy. The bucket starts full, and gains `refill` permits per `refillPeriodMs` at an even rate. */
export interface TokenBucket {
  /** Identifies the algorithm. */
  readonly algorithm: "token_bucket";
  /** The burst size: how many permits the bucket holds, from 0 to 2^32 - 1. */
  readonly capacity: number;
  /** Permits added per refill period, from 1 to 2^32 - 1. */
  readonly refill: number;
  /** The refill period in milliseconds, from 1 to 31,622,400,000 (366 days). */
  readonly refillPeriodMs: number;
}

/** An exact sliding window policy: at most `limit` permits in any span of `windowMs`. */
export interface SlidingWindow {
  /** Identifies the algorithm. */
  readonly algorithm: "sliding_window";
  /** Permits per window, from 0 to 2^32 - 1. The smaller of `limit` and `windowMs` must not exceed 100,000. */
  readonly limit: number;
  /** The window length in milliseconds, from 1 to 31,622,400,000 (366 days). */
  readonly windowMs: number;
}

/** A rule for how many permits a key can take. It is plain data, validated when a limiter is created from it. */
export type Policy = FixedWindow | TokenBucket | SlidingWindow;

/** A policy string such as `"100/minute"`, a policy object, or an array of policy objects. */
export type Policies = string | Policy | readonly Policy[];

/** The length of a window: either `perSeconds` or `windowMs`. */
export type Window =
  | {
      /** The window length in seconds. It must amount to whole milliseconds. */
      readonly perSeconds: number;
      /** Not allowed together with `perSeconds`. */
      readonly windowMs?: never;
    }
  | {
      /** The window length in milliseconds, from 1 to 31,622,400,000 (366 days). */
      readonly windowMs: number;
      /** Not allowed together with `windowMs`. */
      readonly perSeconds?: never;
    };

/**
 * Creates a fixed window policy: at most `limit` permits per window, with windows aligned to the clock.
 *
 * ```js
 * const policy = fixedWindow({ limit: 100, perSeconds: 60 });
 * assert.equal(new Limiter(policy).toString(), "fixed 100/minute");
 * ```
 *
 * @param options - The `limit`, and the window length as `perSeconds` or `windowMs`.
 */
export function fixedWindow(
  options: {
    /** Permits per window, from 0 to 2^32 - 1. */
    readonly limit: number;
  } & Window,
): FixedWindow {
  return windowed("fixed_window", options);
}

/**
 * Creates a token bucket policy: bursts of up to `capacity` permits, refilled at an even rate.
 *
 * ```js
 * const policy = tokenBucket({ capacity: 10, refillPerSecond: 1 });
 * assert.equal(new Limiter(policy).toString(), "bucket 10 + 1/second");
 * ```
 *
 * @param options - The `capacity`, and the rate as `refillPerSecond`, or as `refill` and `refillPeriodMs`.
 */
export function tokenBucket(
  options: {
    /** The burst size: how many permits the bucket holds, from 0 to 2^32 - 1. */
    readonly capacity: number;
  } & (
    | {
        /** Permits added per second, an integer from 1 to 2^32 - 1. */
        readonly refillPerSecond: number;
        /** Not allowed together with `refillPerSecond`. */
        readonly refill?: never;
        /** Not allowed together with `refillPerSecond`. */
        readonly refillPeriodMs?: never;
      }
    | {
        /** Permits added per refill period, from 1 to 2^32 - 1. */
        readonly refill: number;
        /** The refill period in milliseconds, from 1 to 31,622,400,000 (366 days). */
        readonly refillPeriodMs: number;
        /** Not allowed together with `refill`. */
        readonly refillPerSecond?: never;
      }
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
 * Creates a sliding window policy: at most `limit` permits in any span of the window's length, exact to the
 * millisecond.
 *
 * ```js
 * const policy = slidingWindow({ limit: 3, windowMs: 3_600_000 });
 * assert.equal(new Limiter(policy).toString(), "sliding 3/hour");
 * ```
 *
 * @param options - The `limit`, and the window length as `perSeconds` or `windowMs`.
 */
export function slidingWindow(
  options: {
    /** Permits per window. The smaller of `limit` and the window in milliseconds must not exceed 100,000. */
    readonly limit: number;
  } & Window,
): SlidingWindow {
  return windowed("sliding_window", options);
}

/** Creates a window policy. `options` may itself be such a policy, so `algorithm` is accepted. */
function windowed<A extends "fixed_window" | "sliding_window">(
  algorithm: A,
  options: { readonly limit: number } & Window,
) {
  if (typeof options === "number") {
    const name = algorithm === "fixed_window" ? "fixedWindow" : "slidingWindow";
    misuse("options", `write ${name}({ limit: ${options}, perSeconds: 60 })`);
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

/** The algorithms, indexed by their number in the engine, with their parameters in encoding order. */
const SHAPES = [
  ["fixed_window", [["limit", "limit"], ["windowMs", "window_ms"]]],
  ["token_bucket", [["capacity", "capacity"], ["refill", "refill"], ["refillPeriodMs", "refill_period_ms"]]],
  ["sliding_window", [["limit", "limit"], ["windowMs", "window_ms"]]],
] as const;

/** How many numbers encode one policy. */
const POLICY_LENGTH = 4;
const MOST_POLICIES = 4;

/** Encodes policies for the engine. If there are too many, only their count is passed, which the engine rejects. */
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

/** Throws an error that suggests what to write instead. */
function wrongPolicy(policy: unknown, all: readonly unknown[]): never {
  if (typeof policy === "string") {
    const text = JSON.stringify(all.join("; "));
    misuse("policies", `in a list each item must be a policy. Write one text: ${text}`);
  }
  const { limit, windowMs } = (policy ?? {}) as Partial<FixedWindow>;
  if (limit !== undefined && windowMs !== undefined) {
    misuse("policies", `write new Limiter(fixedWindow({ limit: ${limit}, windowMs: ${windowMs} }))`);
  }
  wrongType("policies", policy, "text, a policy or a list of policies");
}

function isFraction(value: unknown): value is number {
  return Number.isFinite(value) && !Number.isInteger(value) && (value as number) > 0;
}

/** Decodes policies from the engine. */
export function policiesOf(all: Float64Array): Policy[] {
  return Array.from({ length: all.length / POLICY_LENGTH }, (_, index) => {
    const [algorithm, ...numbers] = all.slice(index * POLICY_LENGTH);
    const [name, fields] = SHAPES[algorithm as 0 | 1 | 2];
    const members = fields.map(([member], at) => [member, numbers[at]]);
    return Object.freeze({ algorithm: name, ...Object.fromEntries(members) }) as Policy;
  });
}
