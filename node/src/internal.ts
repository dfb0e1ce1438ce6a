// What the other entry points need from this package. `index.ts` exports it under one non-public name, so that
// middleware and the program's own limiters run on the same engine.
export { capsKeys, countsOnly, isDistributed, isOwn, isShared, maxHoldMs, originalOf, sharesCounters, undo } from "./limiter/any-limiter.js";
export { attached } from "./attached.js";
export { registerCopy } from "./copies.js";
export { callAsync, PendingCall, result } from "./time/calls.js";
export { Counts, countsOf } from "./limiter/counts.js";
export { engine, hot, platform } from "./engine/engine.js";
export { asWritten, checkOptions, isInstance, misuse, requireOptions, show, withoutPassword, wrongType } from "./engine/error.js";
export { client, credentialKey, headerKey, makeClient, missingKey, refunds, respond, termsOf } from "./http.js";
export { unwrapped } from "./engine/identity.js";
export { pack, readKey } from "./engine/key.js";
export { Limiter } from "./limiter/limiter.js";
export { adopt, checkClock, expectSeveralPolicies, hasFileStore, openStore } from "./limiter/open.js";
export { checkWait } from "./limiter/options.js";
export { load, storeParts, withHttp, withStores } from "./engine/parts.js";
export { adviseOneString, policiesOf, isPolicyString } from "./engine/policy.js";
export { RateLimited } from "./limiter/rate-limited.js";
export { isStore, shared } from "./stores/shared.js";
export { applyToRecord, recordStore } from "./stores/stores.js";
export { printFailure, report } from "./engine/warning.js";
export { finalizer, weak } from "./engine/weak.js";
