import type { Weak } from "./weak.js";

/**
 * Middleware state for `disableLimits` and `clearLimits`. It lives outside `web/`, because a program can load that
 * directory twice: by `import` and by `require`.
 */
export const attached = {
  /** How many calls of `disableLimits` are in effect. */
  disabled: 0,
  limiters: new Set<Weak<{ clear?(): unknown }>>(),
};
