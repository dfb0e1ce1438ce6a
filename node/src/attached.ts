/**
 * What the helpers for tests need of all middlewares. It is outside `web/`, because a program can load that folder twice:
 * by `import` and by `require`.
 */
export const attached = {
  /** How many calls of `disableLimits` are in effect. */
  disabled: 0,
  limiters: new Set<WeakRef<{ clear?(): unknown }>>(),
};
