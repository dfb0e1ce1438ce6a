//! The decision of one policy, as a pure function of a key's state, the time and the cost.
//!
//! An algorithm is a type that implements [`Algorithm`]. It knows no clock, no lock and no table.

mod absent;
mod decide;
#[cfg(feature = "std")]
mod divisor;
#[cfg(not(feature = "std"))]
#[path = "plain_divisor.rs"]
mod divisor;
mod fixed_window;
mod grants;
mod sliding_window;
mod stack;
mod token_bucket;

pub use decide::Action;
pub(crate) use decide::{Entry, KeyClock, allowed, exceeds_limit};
pub(crate) use fixed_window::FixedWindow;
pub(crate) use grants::Grants;
pub use grants::{Grant, GrantList};
pub(crate) use sliding_window::SlidingWindow;
pub use sliding_window::{Log, grant_to_merge};
#[cfg(feature = "std")]
pub(crate) use stack::Counter;
pub(crate) use stack::{Any, Stack, Upto4, validate};
pub(crate) use token_bucket::{MAX_UNITS, TokenBucket};

use alloc::vec::Vec;

/// How late the system's cheap clock can be: up to 19 ms were seen. A window or a time per permit of at most this length
/// needs the exact time at each call.
pub(crate) const MAX_LAG_MS: u64 = 50;

/// What a decision depends on, besides the key's state.
#[derive(Clone, Copy)]
pub(crate) struct Call {
    /// Time of the key's last allowed call.
    pub(crate) clock: u64,
    /// Time of this call, not before `clock`.
    pub(crate) now: u64,
    /// Permits that the call asks for.
    pub(crate) cost: u32,
}

/// What is left after a call.
#[derive(Clone, Copy)]
pub(crate) struct Left {
    /// Index and limit of the policy that has this left.
    pub(crate) policy: u8,
    pub(crate) limit: u32,
    pub(crate) permits: u32,
    /// When there will be more permits; 0 if all are there.
    pub(crate) more_at: u64,
}

/// Why a call is denied.
#[derive(Clone, Copy)]
pub(crate) struct Denial {
    /// Index and limit of the policy that denies the call for the longest time.
    pub(crate) policy: u8,
    pub(crate) limit: u32,
    /// When the call would be allowed.
    pub(crate) retry_at: u64,
}

/// How permits are given back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Back {
    /// A bucket gets only what it has not refilled since they were taken.
    Refund,
    /// A bucket gets all, as far as it has room.
    Release,
}

/// The state of one policy for one key, as plain data that can be saved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Saved {
    /// What was used at the key's clock: the permits of a fixed window, or the units that a bucket lacks.
    Used(u64),
    /// Times and permits of the grants that a sliding window remembers, oldest first.
    Grants(Vec<(u64, u32)>),
}

pub(crate) trait Algorithm {
    /// What a row remembers.
    type State;
    /// What taking permits changes in it.
    type Change: Copy;

    /// Returns the state of a key that has taken nothing.
    fn new_state(&self) -> Self::State;

    /// Returns what would be left after the call, or nothing if the call is denied.
    fn check(&self, state: &Self::State, call: Call) -> Option<(Left, Self::Change)>;

    /// Takes the permits of a call that `check` allows.
    fn take(&self, state: &mut Self::State, call: Call, change: Self::Change);

    /// Explains why `check` denies a call.
    fn denial(&self, state: &Self::State, call: Call) -> Denial;

    /// Returns what is left at `call.now`, also if more than the limit is used.
    fn left(&self, state: &Self::State, call: Call) -> Left {
        self.check(state, Call { cost: 0, ..call }).map(|(left, _)| left).unwrap_or_else(|| {
            let Denial { policy, limit, retry_at } = self.denial(state, Call { cost: 1, ..call });
            Left { policy, limit, permits: 0, more_at: retry_at }
        })
    }

    /// Brings the state to `call.now` and adds the cost, which can be 0 or above the limit.
    fn charge(&self, state: &mut Self::State, call: Call);

    /// Gives back permits that were taken at `at_ms`, as far as they still count; returns how many.
    fn give_back(&self, state: &mut Self::State, call: Call, at_ms: u64, back: Back) -> u32;

    /// Returns the time from which on a new state decides the same.
    fn ends_at(&self, state: &Self::State, clock: u64) -> u64;

    /// Returns the limit of the first policy.
    fn limit(&self) -> u32;

    /// Returns the largest cost that can be allowed.
    fn max_cost(&self) -> u32 {
        self.limit()
    }

    /// Returns the first policy that can never allow this cost, and its limit.
    fn exceeded(&self, cost: u32) -> Option<(u8, u32)> {
        (cost > self.limit()).then_some((0, self.limit()))
    }

    /// Returns how long a row can be in use after its last allowed call.
    fn period_ms(&self) -> u64;

    /// Returns whether a clock that is late by up to [`MAX_LAG_MS`] could give a wrong answer
    /// at any time.
    fn needs_precise_time(&self) -> bool;

    /// Returns the next time near which a late clock could give a wrong answer: the end of a fixed window.
    fn next_end(&self, _now: u64) -> u64 {
        u64::MAX
    }

    /// Returns the most bytes that the state can hold outside the row.
    fn max_heap_bytes(&self) -> u64 {
        0
    }

    /// Appends the state of each policy.
    fn save(&self, state: &Self::State, to: &mut Vec<Saved>);

    /// Returns the state that was saved; a policy without a saved state starts afresh. Times after `now` become `now`.
    fn restore(&self, saved: &mut dyn Iterator<Item = Option<Saved>>, now: u64) -> Self::State;
}

/// Narrows a number that is known to fit.
#[inline(always)]
fn narrow(number: u64) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}
