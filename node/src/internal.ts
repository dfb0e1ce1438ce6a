// What the middlewares in `web/` use of this package. `index.ts` exports it under one name, which is no part of the
// public interface: so a middleware and the program's own limiters run on the same engine.
export { attached } from "./attached.js";
export { Cluster } from "./cluster.js";
export { CountedLimiter } from "./counted.js";
export { asWritten, checkOptions, mistake, show, wrongType } from "./error.js";
export { client, headerKey, makeClient, missingKey, refunds, respond, template, termsOf } from "./http.js";
export { readKey } from "./key.js";
export { Limiter, isShared } from "./limiter.js";
export { shared } from "./shared.js";
export { report } from "./warning.js";
