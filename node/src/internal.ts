// What the other entry points need from this package. `index.ts` exports it under one non-public name, so that
// middleware and the program's own limiters run on the same engine.
export { countsOnly, isOwn, isShared, maxHoldMs, originalOf, sharesCounters, undo } from "./any-limiter.js";
export { attached } from "./attached.js";
export { callAsync, calls, drainEvents, PendingCall, result } from "./calls.js";
export { Counts, countsOf } from "./counts.js";
export { engine, hot, platform } from "./engine.js";
export { asWritten, checkOptions, misuse, show, wrongType } from "./error.js";
export { client, headerKey, makeClient, missingKey, refunds, respond, template, termsOf } from "./http.js";
export { readKey } from "./key.js";
export { Limiter } from "./limiter.js";
export { adopt, checkClock, expectSeveralPolicies, hasFileStore, openStore } from "./open.js";
export { checkWait } from "./options.js";
export { load, withHttp, withStores } from "./parts.js";
export { policiesOf } from "./policy.js";
export { RateLimited } from "./rate-limited.js";
export { isStore, shared } from "./shared.js";
export { applyToRecord, recordStore } from "./stores.js";
export { report } from "./warning.js";
export { finalizer, weak } from "./weak.js";
