import type { Weak } from "./weak.js";

/** What reopens the counters of a shared limiter. A store object is held weakly, because it may refer to the limiter. */
export type Place = readonly [policies: string, name: string, store: string | Weak<object>, maxIdentities: number | undefined];

export type Registered = Weak<{ clear?(): unknown }> & { place?: Place | undefined };

/**
 * Middleware state for `disableLimits` and `clearLimits`. It lives outside `web/`, because a program can load that
 * directory twice: by `import` and by `require`.
 */
export const attached = {
  /** How many calls of `disableLimits` are in effect. */
  disabled: 0,
  limiters: new Set<Registered>(),
  /** The shared limiters among them that were collected since the last `clearLimits`. */
  dropped: new Map<string, Place>(),
};
