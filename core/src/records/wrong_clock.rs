//! The rule for a key whose time is ahead of its store's clock. It applies to calls that supply no time.
//!
//! `step.lua` repeats it for Redis, and `tests/reference/wrong_clock.py` is its model.

use super::Records;
use crate::algorithm::KeyClock;
use crate::record_format::{Reader, Version};

/// How far a key or a sweep can be ahead of the store's clock before a clock counts as wrong.
pub const MAX_AHEAD_MS: u64 = 60_000;

/// The longest period of a limit whose keys can be evicted. A clock that is behind must not cost a week's or a month's counts.
const EVICTABLE_MS: u64 = 86_400_000;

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
        let clock = clock_of(record)?;
        is_ahead(clock, now_ms).then(|| WrongClock::of(clock.ms, now_ms, caller_ms))
    }

    /// Returns which clock is wrong if the time `ahead_ms` of a key or a sweep is too far ahead.
    #[must_use]
    pub fn of(ahead_ms: u64, now_ms: u64, caller_ms: u64) -> WrongClock {
        let trusts_store = caller_ms.abs_diff(now_ms) < caller_ms.abs_diff(ahead_ms);
        if trusts_store { WrongClock::Clamped } else { WrongClock::StoreBehind }
    }

    /// Returns the warning, as the predicate of a sentence about the store.
    #[must_use]
    pub fn warning(self) -> &'static str {
        match self {
            WrongClock::Clamped => {
                "has keys with a time in the future, so a clock was wrong; a check moves such a key to now"
            }
            WrongClock::StoreBehind => {
                "has a clock that is behind its caller's, so keys can stay denied; correct the wrong one"
            }
        }
    }
}

impl Records {
    /// Returns after which time a full table evicts unblocked keys, or `None` if it evicts none.
    ///
    /// A key from a wrong clock that is never used again would otherwise keep new keys out until its time has come.
    #[doc(hidden)]
    #[must_use]
    pub fn evicts_after_ms(&self, now_ms: u64) -> Option<u64> {
        Some(self.period_ms()).filter(|ms| *ms <= EVICTABLE_MS).map(|ms| now_ms + ms.max(MAX_AHEAD_MS))
    }

    /// Returns whether a full table evicts a record.
    #[doc(hidden)]
    #[must_use]
    pub fn evicts(&self, record: &[u8], now_ms: u64) -> bool {
        self.evicts_after_ms(now_ms).zip(clock_of(record)).is_some_and(|(ms, clock)| !clock.ends_block && clock.ms > ms)
    }
}

fn clock_of(record: &[u8]) -> Option<KeyClock> {
    let mut from = Reader(record);
    Version::of(from.byte()?)?.read_clock(&mut from)
}

#[inline]
pub(super) fn is_ahead(clock: KeyClock, now_ms: u64) -> bool {
    clock.ms > now_ms + clock.max_lead_ms().max(MAX_AHEAD_MS)
}
