// Keeps a busy or paused machine from changing the result of a test. It imports nothing, so it works in every runtime.

/** The deadline of every test that needs a store's reply. */
export const deadlineMs = 60_000;

/** Gives `shared` or `concurrency` the long deadline by default. `deadlineMs: undefined` selects the package's own. */
export const withLongDeadline = (open) => (limit, options) =>
  open(limit, options?.store === undefined ? options : { deadlineMs, ...options });

/** Adds the long deadline to each option `store` in the source of a program. */
export const addLongDeadlines = (source) =>
  source.replace(/(?<=[{,] |^ +)store(?=[:,]| \})/gm, `deadlineMs: ${deadlineMs}, store`);

/** A limiter's clock can be this coarse. */
export const CLOCK_TICK_MS = 20;

/** Returns a function that counts the whole seconds from now on. They bound what a limiter repeats once a second. */
export function stopwatch() {
  const beganMs = performance.now();
  return () => Math.floor((performance.now() - beganMs + CLOCK_TICK_MS) / 1000);
}
