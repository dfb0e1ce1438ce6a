// Written by `make fix-node` from bindings/javascript. Do not edit.

/** How many slots there are. */
export const SLOTS = 522;
/** How many decisions the list can hold. */
export const BATCH = 64;
/** How many slots a decision takes. */
export const DECISION_LENGTH = 8;
/** The slot of the limiter's ID. */
export const LIMITER = 0;
/** The slot of the cost. */
export const COST = 1;
/** The slot of the time; NaN for the limiter's own clock. */
export const NOW = 2;
/** The slot that is 1 if the key is a packed list. */
export const IS_LIST = 3;
/** The slot of the timeout. */
export const TIMEOUT = 4;
/** The slot of a pending call's ID. */
export const CALL = 5;
/** The slot of how long that call should sleep, in milliseconds. */
export const SLEEP = 6;
/** The slot of the outcome: the kind of a decision, or one of the outcome constants. */
export const OUTCOME = 7;
/** The slot of a numeric result. */
export const NUMBER = 8;
/** The slot of the list's length. */
export const LENGTH = 9;
/** The first slot of the list, which holds decisions or call IDs. */
export const LIST = 10;
/** Outcome: the call failed, and the engine holds the error. */
export const FAILED = -1;
/** Outcome: a saturated decision, which may have caused a warning. */
export const SATURATED = 2;
/** Outcome: the result is in `NUMBER`. */
export const COUNTED = 4;
/** Outcome: the result is the list. */
export const LISTED = 5;
/** Outcome: the list is partial, and continues at the next call. */
export const CONTINUED = 6;
/** Outcome: one of several parts was denied. `NUMBER` has its index, and the list has its decision. */
export const PART_DENIED = 7;
/** Outcome: the call is pending. */
export const SLEEPS = 8;
/** The slot of a concurrency limit's operation. */
export const OPERATION = 10;
/** The slot of that limit's ID; 0 for a stand-in, which is not cached. */
export const PLACES = 11;
/** The slot of a lease's ID. */
export const LEASE = 12;
/** Operation: take a place. */
export const ACQUIRE = 0;
/** Operation: count the leases of a key. */
export const IN_FLIGHT = 1;
/** Operation: invalidate all leases. */
export const CLEAR = 2;
/** Operation: cancel the waiting calls. */
export const CLOSE = 3;
/** Operation: forget the limit. */
export const FREE = 4;
/** Operation: renew a lease with the others of its limit. */
export const RENEW = 5;
/** Operation: renew only this lease, until its release. */
export const RENEW_ALONE = 6;
/** Operation: release a lease. */
export const RELEASE = 7;
/** Operation: take a place for a request in middleware. */
export const ACQUIRE_FOR_REQUEST = 8;
/** Operation: take or renew a place under an ID. */
export const RESERVE = 9;
/** Operation: free the place of an ID. */
export const RELEASE_RESERVATION = 10;
