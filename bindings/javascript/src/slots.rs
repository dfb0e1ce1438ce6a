//! The layout of the array through which JavaScript and the hot calls exchange arguments and results.

/// The array through which JavaScript and the hot calls exchange arguments and results.
pub type Slots = [f64; SLOTS];

/// Defines constants that are also generated into `node/src/engine/ffi.ts`.
macro_rules! constants {
    ($(#[doc = $comment:literal] $visibility:vis const $name:ident: $type:ty = $value:expr;)*) => {
        $(#[doc = $comment] $visibility const $name: $type = $value;)*

        #[cfg(test)]
        pub(crate) fn typescript() -> String {
            [$(format!("/**{} */\nexport const {} = {};\n", $comment, stringify!($name), $name)),*].concat()
        }
    };
}

constants! {
    /// How many slots there are.
    pub const SLOTS: usize = LIST + BATCH * DECISION_LENGTH;
    /// How many decisions the list can hold.
    pub const BATCH: usize = 64;
    /// How many slots a decision takes.
    pub(crate) const DECISION_LENGTH: usize = 8;

    /// The slot of the limiter's ID.
    pub(crate) const LIMITER: usize = 0;
    /// The slot of the cost.
    pub(crate) const COST: usize = 1;
    /// The slot of the time; NaN for the limiter's own clock.
    pub(crate) const NOW: usize = 2;
    /// The slot that is 1 if the key is a packed list.
    pub(crate) const IS_LIST: usize = 3;
    /// The slot of the timeout.
    pub(crate) const TIMEOUT: usize = 4;
    /// The slot of a pending call's ID.
    pub(crate) const CALL: usize = 5;
    /// The slot of how long that call should sleep, in milliseconds.
    pub(crate) const SLEEP: usize = 6;
    /// The slot of the outcome: the kind of a decision, or one of the outcome constants.
    pub(crate) const OUTCOME: usize = 7;
    /// The slot of a numeric result.
    pub(crate) const NUMBER: usize = 8;
    /// The slot of the list's length.
    pub(crate) const LENGTH: usize = 9;
    /// The first slot of the list, which holds decisions or call IDs.
    pub(crate) const LIST: usize = 10;

    /// Outcome: the call failed, and the engine holds the error.
    pub(crate) const FAILED: f64 = -1.0;
    /// Outcome: a saturated decision, which may have caused a warning.
    pub(crate) const SATURATED: u32 = 2;
    /// Outcome: the result is in `NUMBER`.
    pub(crate) const COUNTED: f64 = 4.0;
    /// Outcome: the result is the list.
    pub(crate) const LISTED: f64 = 5.0;
    /// Outcome: the list is partial, and continues at the next call.
    pub(crate) const CONTINUED: f64 = 6.0;
    /// Outcome: one of several parts was denied. `NUMBER` has its index, and the list has its decision.
    pub(crate) const PART_DENIED: f64 = 7.0;
    /// Outcome: the call is pending.
    pub(crate) const SLEEPS: f64 = 8.0;

    /// The slot of a concurrency limit's operation.
    pub(crate) const OPERATION: usize = 10;
    /// The slot of that limit's ID; 0 for a stand-in, which is not cached.
    pub(crate) const PLACES: usize = 11;
    /// The slot of a lease's ID.
    pub(crate) const LEASE: usize = 12;
    /// Operation: take a place.
    pub(crate) const ACQUIRE: u32 = 0;
    /// Operation: count the leases of a key.
    pub(crate) const IN_FLIGHT: u32 = 1;
    /// Operation: invalidate all leases.
    pub(crate) const CLEAR: u32 = 2;
    /// Operation: cancel the waiting calls.
    pub(crate) const CLOSE: u32 = 3;
    /// Operation: forget the limit.
    pub(crate) const FREE: u32 = 4;
    /// Operation: renew a lease with the others of its limit.
    pub(crate) const RENEW: u32 = 5;
    /// Operation: renew only this lease, until its release.
    pub(crate) const RENEW_ALONE: u32 = 6;
    /// Operation: release a lease.
    pub(crate) const RELEASE: u32 = 7;
    /// Operation: take a place for a request in middleware.
    pub(crate) const ACQUIRE_FOR_REQUEST: u32 = 8;
    /// Operation: take or renew a place under an ID.
    pub(crate) const RESERVE: u32 = 9;
    /// Operation: free the place of an ID.
    pub(crate) const RELEASE_RESERVATION: u32 = 10;
}
