import type { Places } from "./concurrency/places.js";
import type { Weak } from "./engine/weak.js";

/** What reopens the counters of a shared limiter. A store object is held weakly, because it may refer to the limiter. */
export type Place = readonly [policies: string, name: string, store: string | Weak<object>, maxIdentities: number | undefined];

export type Registered = Weak<{ clear?(): unknown }> & { place?: Place | undefined };

/**
 * The state of middleware, test helpers and concurrency limits. It lives here because a program can load their entry
 * points twice: by `import` and by `require`.
 */
export const attached: {
  /** How many calls of `disableLimits` are in effect. */
  disabled: number;
  /** Whether one of them has `everything`. */
  isAllDisabled?: boolean;
  readonly limiters: Set<Registered>;
  /** The shared limiters among them that were collected since the last `clearLimits`. */
  readonly dropped: Map<string, Place>;
  /** The concurrency limits in memory, with or without middleware. */
  places?: Set<Weak<Places>>;
  lastLeaseId: number;
} = { disabled: 0, lastLeaseId: 0, limiters: new Set(), dropped: new Map() };
