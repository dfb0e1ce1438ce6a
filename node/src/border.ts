// Written by `make fix-node` from bindings/javascript. Do not edit.

/** How many slots there are. */
export const SLOTS = 522;
/** How many decisions the list can hold. */
export const BATCH = 64;
/** How many slots a decision takes. */
export const DECISION_LENGTH = 8;
/** The slot of the limiter's number. */
export const LIMITER = 0;
/** The slot of the cost. */
export const COST = 1;
/** The slot of the time; NaN for the limiter's own clock. */
export const NOW = 2;
/** The slot that is 1 if the key is a packed list. */
export const IS_LIST = 3;
/** The slot of the timeout. */
export const TIMEOUT = 4;
/** The slot of the number of a call that has no answer yet. */
export const CALL = 5;
/** The slot of how long that call sleeps. */
export const SLEEP = 6;
/** The slot of what the result is: the kind of its decision, or one of the outcomes. */
export const OUTCOME = 7;
/** The slot of a result that is a number. */
export const NUMBER = 8;
/** The slot of how many items the list has. */
export const LENGTH = 9;
/** The first slot of the list: decisions, or numbers of calls. */
export const LIST = 10;
/** The outcome of a call that failed. The engine has the failure. */
export const FAILED = -1;
/** The outcome whose result is the number. */
export const COUNTED = 4;
/** The outcome whose result is the list. */
export const LISTED = 5;
/** The outcome of a list that goes on at the next call. */
export const CONTINUED = 6;
/** The outcome of parts of which one refused. The number is its index, and the list has its decision. */
export const PART_REFUSED = 7;
/** The outcome of a call that has no answer yet. */
export const SLEEPS = 8;
