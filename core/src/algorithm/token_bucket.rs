//! A bucket that starts full and gains `refill` permits every `period_ms`, spread evenly.
//!
//! The level is counted in units: one permit is `period_ms` units, and one millisecond brings `refill` units. So
//! nothing is rounded. A full bucket has at most 2^52 units.

use super::divisor::Divisor;
use super::{Algorithm, Call, Denial, Left, MAX_LAG_MS, Saved, narrow};
use alloc::vec::Vec;

#[derive(Clone, Copy)]
pub(crate) struct TokenBucket {
    capacity: u32,
    refill: Divisor,
    period_ms: Divisor,
    /// Units of a full bucket.
    full: u64,
}

impl TokenBucket {
    pub(crate) fn new(capacity: u64, refill: u64, period_ms: u64) -> TokenBucket {
        let (refill, full) = (Divisor::new(refill), capacity * period_ms);
        TokenBucket { capacity: narrow(capacity), refill, period_ms: Divisor::new(period_ms), full }
    }

    /// Returns the units of so many permits.
    #[inline(always)]
    fn units(&self, permits: u32) -> u64 {
        u64::from(permits) * self.period_ms.get()
    }

    /// Returns the level at `call.now`.
    #[inline(always)]
    fn level(&self, level: u64, call: Call) -> u64 {
        let gained = (call.now - call.clock).saturating_mul(self.refill.get());
        level.saturating_add(gained).min(self.full)
    }
}

impl Algorithm for TokenBucket {
    /// Level at the key's clock.
    type State = u64;
    /// The new state.
    type Change = u64;

    fn new_state(&self) -> u64 {
        self.full
    }

    #[inline(always)]
    fn check(&self, level: &u64, call: Call) -> Option<(Left, u64)> {
        let level = self.level(*level, call).checked_sub(self.units(call.cost))?;
        let permits = self.period_ms.divide(level);
        let missing = (permits + 1) * self.period_ms.get() - level;
        let more_at = if level == self.full { 0 } else { call.now + self.refill.divide_up(missing) };
        Some((Left { policy: 0, limit: self.capacity, permits: narrow(permits), more_at }, level))
    }

    #[inline(always)]
    fn take(&self, level: &mut u64, _: Call, new: u64) {
        *level = new;
    }

    fn denial(&self, level: &u64, call: Call) -> Denial {
        let missing = self.units(call.cost) - self.level(*level, call);
        Denial { policy: 0, limit: self.capacity, retry_at: call.now + self.refill.divide_up(missing) }
    }

    fn refund(&self, level: &mut u64, call: Call, at_ms: u64) -> u32 {
        let units = self.units(call.cost);
        let elapsed = call.now.saturating_sub(at_ms).min(self.refill.divide_up(units));
        let unrefilled = units.saturating_sub(elapsed * self.refill.get());
        let rise = unrefilled.min(self.full - self.level(*level, call));
        *level += rise;
        narrow(self.period_ms.divide(rise))
    }

    fn ends_at(&self, level: &u64, clock: u64) -> u64 {
        clock + self.refill.divide_up(self.full - level)
    }

    fn limit(&self) -> u32 {
        self.capacity
    }

    fn period_ms(&self) -> u64 {
        self.refill.divide_up(self.full)
    }

    fn needs_precise_time(&self) -> bool {
        self.period_ms.get() <= MAX_LAG_MS * self.refill.get()
    }

    fn save(&self, level: &u64, to: &mut Vec<Saved>) {
        to.push(Saved::Level(*level));
    }

    fn restore(&self, saved: &mut dyn Iterator<Item = Option<Saved>>, _: u64) -> u64 {
        match saved.next() {
            Some(Some(Saved::Level(level))) => level.min(self.full),
            _ => self.new_state(),
        }
    }
}
