//! The rule for a key whose time is ahead of its store's clock. It applies to calls that supply no time.
//!
//! `step.lua` repeats it for Redis, and `tests/reference/wrong_clock.py` is its model.

use crate::algorithm::KeyClock;
use crate::record::{Reader, Version};

/// How far a key or a sweep can be ahead of the store's clock before a clock counts as wrong.
pub const MAX_AHEAD_MS: u64 = 60_000;

/// What a store has found out about a key that is too far ahead.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WrongClock {
    /// The key was written under a wrong clock, so its times are clamped.
    Clamped,
    /// The caller's clock is nearer to the key's time. Clamping could move this month's counts into the last one.
    StoreBehind,
}

impl WrongClock {
    /// Tests a record at the store's time `now_ms`. `caller_ms` is the wall clock of the calling process.
    #[must_use]
    pub fn find(record: &[u8], now_ms: u64, caller_ms: u64) -> Option<WrongClock> {
        let mut from = Reader(record);
        let clock = Version::of(from.byte()?)?.read_clock(&mut from)?;
        let trusts_store = caller_ms.abs_diff(now_ms) < caller_ms.abs_diff(clock.ms);
        is_ahead(clock, now_ms).then_some(if trusts_store { WrongClock::Clamped } else { WrongClock::StoreBehind })
    }

    /// Returns the warning, as the predicate of a sentence about the store.
    #[must_use]
    pub fn warning(self) -> &'static str {
        match self {
            WrongClock::Clamped => "has keys with a time in the future, so a clock was wrong; their counts move to now",
            WrongClock::StoreBehind => "has a clock that is behind, so keys can stay denied; correct the store's clock",
        }
    }
}

#[inline]
pub(super) fn is_ahead(clock: KeyClock, now_ms: u64) -> bool {
    clock.ms > now_ms + clock.max_lead_ms().max(MAX_AHEAD_MS)
}
