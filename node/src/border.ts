// Written by `make fix-node` from bindings/javascript. Do not edit.

/** How many numbers both sides can read and write. */
export const SLOTS = 524;
/** The answer of a verb: a number, or -1 if it failed. */
export const ANSWER = 0;
/** How many calls can wait for a new limiter; NaN for the default. */
export const WAITERS = 7;
/** The limiter of a call. */
export const LIMITER = 8;
/** The cost of a call. */
export const COST = 9;
/** The time of a call; NaN to read the system's clock. */
export const NOW = 10;
/** How many keys or parts a call has; below 0 for one plain key. */
export const COUNT = 11;
/** The first number of a list. */
export const LIST = 12;
/** Numbers of a decision in a list. */
export const DECISION_LENGTH = 8;
/** Numbers of a policy in a list. */
export const POLICY_LENGTH = 4;
/** Keys that one batch can have. */
export const BATCH = 64;

/** What a call can ask for, by number. */
export const VERBS = [
  "check",
  "peek",
  "remaining",
  "refund",
  "reset",
  "checkMany",
  "sweep",
  "size",
  "stats",
  "clear",
  "make",
  "makeFromText",
  "policies",
  "maxIdentities",
  "free",
  "now",
  "share",
  "open",
  "refuse",
  "policiesText",
  "save",
  "restore",
  "makeClient",
  "client",
  "header",
  "makeTerms",
  "respond",
  "missingKey",
  "refunds",
  "freeHttp",
  "openFolder",
  "makeCounts",
  "hit",
  "decideCount",
  "freeCounts",
  "wait",
  "poll",
  "leave",
  "woken",
  "close",
  "openStore",
  "ask",
  "answered",
  "cancel",
  "runRemote",
  "join",
  "leaveCluster",
  "ready",
] as const;

/** The kinds of a decision, by number. */
export const KINDS = [
  "allowed",
  "denied",
  "saturated",
  "exceeds_limit",
] as const;

/** Fields that errors can be about, by number. */
export const FIELDS = [
  "limit",
  "capacity",
  "window_ms",
  "refill",
  "refill_period_ms",
  "cost",
  "now_ms",
  "max_identities",
  "policies",
  "ms",
] as const;
