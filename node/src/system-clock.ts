// The system's clock for WebAssembly, which imports it.

/** Stored, because in Node.js the global is a getter, which takes as long as reading the clock. */
const { performance } = globalThis;

let offsetMs: number | undefined;

/** Returns Unix time. It is read once; after that the monotonic clock counts, so setting the machine's changes nothing. */
export function systemMs(): number {
  const monotonicMs = performance.now();
  // While a worker loads, its clocks show 0.
  if (monotonicMs === 0 && offsetMs === undefined) return Date.now();
  return (offsetMs ??= Date.now() - monotonicMs) + monotonicMs;
}
