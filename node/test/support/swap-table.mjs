// A database for `swapStore` in a Map. It imports nothing, so it works in every runtime.

/** Returns the rows, the two functions, and how often each was called. `pause` runs before each access. */
export function table(pause = () => {}) {
  const rows = new Map();
  const calls = { load: 0, swap: 0 };
  const functions = {
    async load(key) {
      calls.load++;
      await pause();
      return rows.get(key)?.value;
    },
    async swap(key, old, next, expiresAtMs) {
      calls.swap++;
      await pause();
      if ((rows.get(key)?.value ?? null) !== old) return false;
      rows.set(key, { value: next, expiresAtMs });
      return true;
    },
  };
  return { rows, calls, functions };
}

/** Returns functions that lose each swap to another process, until `state.isContended` is unset. */
export function contended() {
  const { load, swap } = table().functions;
  const state = { isContended: true, losses: 0 };
  const functions = {
    // An empty record and a missing key both read as empty, so the value changes without counting anything.
    load: (key) => (state.isContended ? [null, "00"][state.losses % 2] : load(key)),
    async swap(...args) {
      // The first loss comes before any timer, so no deadline can precede it.
      if (state.losses++ > 0) await new Promise(setImmediate);
      return !state.isContended && swap(...args);
    },
  };
  return { state, functions };
}
