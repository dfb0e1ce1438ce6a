// What `web/` and `testing/` need from this package. `index.ts` exports it under one non-public name, so that
// middleware and the program's own limiters run on the same engine.
export { countsOnly, isOwn, isShared, maxHoldMs, originalOf, sharesCounters, undo } from "./any-limiter.js";
export { attached } from "./attached.js";
export { calls, drainEvents } from "./calls.js";
export { Counts, countsOf } from "./counts.js";
export { engine } from "./engine.js";
export { asWritten, checkOptions, misuse, show, wrongType } from "./error.js";
export { client, headerKey, makeClient, missingKey, refunds, respond, template, termsOf } from "./http.js";
export { readKey } from "./key.js";
export { Limiter } from "./limiter.js";
export { checkClock, expectSeveralPolicies, hasFileStore } from "./open.js";
export { load, withStores } from "./parts.js";
export { isStore, shared } from "./shared.js";
export { applyToRecord, recordStore } from "./stores.js";
export { report } from "./warning.js";
export { finalizer, weak } from "./weak.js";
