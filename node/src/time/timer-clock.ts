// The clock of timers. Unlike `system-clock.ts`, it reads no global at load, where Node.js would load modules for that.

/** Returns the time for timers, following fake ones. The edge runtime of older Next versions has no `performance`. */
export function timerMs(): number {
  return (globalThis.performance ?? Date).now();
}
