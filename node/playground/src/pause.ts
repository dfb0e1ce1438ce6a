// Time slicing for long work, so that the page stays responsive.

/** The longest slice. From 50 ms on, people notice a delay. */
const PIECE_MS = 25;

/** Returns a function for long work to call often. It yields to the browser when the current slice is used up. */
export function makePauses(): () => Promise<void> | undefined {
  let sinceMs = performance.now();
  return () => {
    if (performance.now() - sinceMs < PIECE_MS) return undefined;
    return new Promise((resolve) => {
      setTimeout(() => {
        sinceMs = performance.now();
        resolve();
      });
    });
  };
}
