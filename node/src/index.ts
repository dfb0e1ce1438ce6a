export { checkAll, consumeAll, type Decisions, type Part } from "./all.js";
export { ManualClock, type Clock } from "./clock.js";
export { Cluster, type ClusterOptions, type ClusterStatus } from "./cluster.js";
export type { Decision, Kind } from "./decision.js";
export type { Details } from "./error.js";
export type { Held } from "./held.js";
export type { Key, KeyLike } from "./key.js";
export { Limiter, Limiter as default } from "./limiter.js";
export {
  DEFAULT_MAX_IDENTITIES, type BlockOptions, type ConsumeOptions, type Handle, type Options, type Restored, type Stats,
} from "./options.js";
export { pacedFetch, type PacedFetchOptions } from "./paced-fetch.js";
export {
  fixedWindow, slidingWindow, tokenBucket,
  type FixedWindow, type Policy, type SlidingWindow, type TokenBucket, type Window,
} from "./policy.js";
/** @internal */
export * as internal from "./internal.js";
export { RateLimited } from "./rate-limited.js";
export { redisThrough, type RedisThroughOptions } from "./redis-through.js";
export { shared, type SharedLimiter, type SharedOptions } from "./shared.js";
export type { ClientStore, Increment } from "./stores.js";
export type { Usage } from "./usage.js";
export { onWarning, type Warning } from "./warning.js";
