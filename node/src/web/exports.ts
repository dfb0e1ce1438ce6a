// What every framework's entry point exports in addition to its own `rateLimit`.
export type { Decision } from "../engine/decision.js";
export type { ClientOptions } from "../http.js";
export type { Key } from "../engine/key.js";
export { byHeader, byIp, type FromRequest, type KeySource } from "./key.js";
export { decisions } from "./charges.js";
export type { Limit, LimitOptions, Plan, RefundIf, RequestLimiter } from "./options.js";
export type { Settlement } from "./settle.js";
export { clearLimits, disableLimits } from "./testing.js";
