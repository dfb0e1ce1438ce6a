//! The numbers that JavaScript and the hot calls both read and write.

/// The numbers that JavaScript and the hot calls both read and write.
pub type Slots = [f64; SLOTS];

/// Defines constants that `node/src/border.ts` has too.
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

    /// The slot of the limiter's number.
    pub(crate) const LIMITER: usize = 0;
    /// The slot of the cost.
    pub(crate) const COST: usize = 1;
    /// The slot of the time; NaN for the limiter's own clock.
    pub(crate) const NOW: usize = 2;
    /// The slot that is 1 if the key is a packed list.
    pub(crate) const IS_LIST: usize = 3;
    /// The slot of the timeout.
    pub(crate) const TIMEOUT: usize = 4;
    /// The slot of the number of a call that has no answer yet.
    pub(crate) const CALL: usize = 5;
    /// The slot of how long that call sleeps.
    pub(crate) const SLEEP: usize = 6;
    /// The slot of what the result is: the kind of its decision, or one of the outcomes.
    pub(crate) const OUTCOME: usize = 7;
    /// The slot of a result that is a number.
    pub(crate) const NUMBER: usize = 8;
    /// The slot of how many items the list has.
    pub(crate) const LENGTH: usize = 9;
    /// The first slot of the list: decisions, or numbers of calls.
    pub(crate) const LIST: usize = 10;

    /// The outcome of a call that failed. The engine has the failure.
    pub(crate) const FAILED: f64 = -1.0;
    /// The outcome whose result is the number.
    pub(crate) const COUNTED: f64 = 4.0;
    /// The outcome whose result is the list.
    pub(crate) const LISTED: f64 = 5.0;
    /// The outcome of a list that goes on at the next call.
    pub(crate) const CONTINUED: f64 = 6.0;
    /// The outcome of parts of which one refused. The number is its index, and the list has its decision.
    pub(crate) const PART_REFUSED: f64 = 7.0;
    /// The outcome of a call that has no answer yet.
    pub(crate) const SLEEPS: f64 = 8.0;
}
