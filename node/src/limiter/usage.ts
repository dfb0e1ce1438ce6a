import type { Decision } from "../engine/decision.js";

/** What a key has used of one policy, as `usage` returns it. A blocked key shows its state at the end of the block. */
export interface Usage {
  /** The index of the policy in the limiter's `policies`. */
  readonly policy: number;
  /** The limit of that policy, or the capacity of a token bucket. */
  readonly limit: number;
  /** The permits that count against the key, rounded up for a bucket. Charges and views can put it above `limit`. */
  readonly used: number;
  /** `limit - used`, or 0 if that is negative. */
  readonly remaining: number;
  /** Milliseconds until a fixed window ends. For other algorithms, until `remaining` increases, or 0 if it cannot. */
  readonly resetAfterMs: number;
  /** Whether the key is blocked, by `block` or a lockout. */
  readonly blocked: boolean;
}

/**
 * Decodes the engine's result, which has a decision per policy whose cost is the used permits.
 *
 * @internal
 */
export function readUsage({ decisions }: { decisions: readonly Decision[] }): Usage[] {
  return decisions.map(({ policy, limit, cost: used, remaining, resetAfterMs, blocked = false }) =>
    ({ policy, limit, used, remaining, resetAfterMs, blocked }));
}
