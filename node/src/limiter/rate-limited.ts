import type { Decision } from "../engine/decision.js";
import type { Details } from "../engine/error.js";
import type { KeyLike } from "../engine/key.js";

/** The error of a paced request that got no permits, or of a job that got no place. Neither was started. */
export class RateLimited extends Error implements Details {
  /** Always `RateLimited`. */
  override readonly name = "RateLimited";
  /** Always `rate_limited`. */
  readonly code = "rate_limited";
  /** Always 0, as for every error specific to this package. */
  readonly number = 0;
  /** Always empty, because no argument is invalid. */
  readonly field = "";
  /** Always `null`. */
  readonly offset = null;

  /**
   * @param decision - The denial. Its `retryAfterMs` is the time until a retry can succeed.
   * @param key - The key that was denied.
   */
  constructor(
    readonly decision: Decision,
    readonly key: KeyLike,
  ) {
    // OpenAI's SDK replaces any error that mentions a timeout, and the decision would be lost.
    const { kind, limit, retryAfterMs: ms } = decision;
    super(`${kind}: the limit is ${limit}, ${ms === null ? "waiting does not help" : `try again in ${ms / 1000} s`}`);
  }
}
