//! At most `limit` permits in each window. Windows are aligned to the clock's zero.

use super::divisor::Divisor;
use super::{Algorithm, Back, CallInput, Denial, MAX_LAG_MS, Remaining, Saved, narrow};
use alloc::vec::Vec;

#[derive(Clone, Copy)]
pub(crate) struct FixedWindow {
    limit: u32,
    window_ms: Divisor,
}

impl FixedWindow {
    pub(crate) fn new(limit: u64, window_ms: u64) -> FixedWindow {
        FixedWindow { limit: narrow(limit), window_ms: Divisor::new(window_ms) }
    }

    #[inline(always)]
    fn window_start(&self, time: u64) -> u64 {
        self.window_ms.divide(time) * self.window_ms.get()
    }

    #[inline(always)]
    fn window_end(&self, time: u64) -> u64 {
        self.window_start(time) + self.window_ms.get()
    }

    /// Returns the permits taken in the window of `call.now`.
    #[inline(always)]
    fn count(&self, count: u64, call: CallInput) -> u64 {
        if call.clock >= self.window_start(call.now) { count } else { 0 }
    }
}

impl Algorithm for FixedWindow {
    /// Permits taken in the window of the key's clock.
    type State = u64;
    /// The new state.
    type Change = u64;

    fn new_state(&self) -> u64 {
        0
    }

    #[inline(always)]
    fn check(&self, count: &u64, call: CallInput) -> Option<(Remaining, u64)> {
        let count = self.count(*count, call) + u64::from(call.cost);
        let permits = u64::from(self.limit).checked_sub(count)?;
        let more_at = if count == 0 { 0 } else { self.window_end(call.now) };
        Some((Remaining { policy: 0, limit: self.limit, permits: narrow(permits), more_at }, count))
    }

    #[inline(always)]
    fn take(&self, count: &mut u64, _: CallInput, new: u64) {
        *count = new;
    }

    fn denial(&self, _: &u64, call: CallInput) -> Denial {
        Denial { policy: 0, limit: self.limit, retry_at: self.window_end(call.now) }
    }

    fn charge(&self, count: &mut u64, call: CallInput) {
        *count = (self.count(*count, call) + u64::from(call.cost)).min(u32::MAX.into());
    }

    fn return_permits(&self, count: &mut u64, call: CallInput, at_ms: u64, _: Back) -> u32 {
        let window = self.window_start(call.now);
        if self.window_start(call.clock) != window || !(window..window + self.window_ms.get()).contains(&at_ms) {
            return 0;
        }
        let back = u64::from(call.cost).min(*count);
        *count -= back;
        narrow(back)
    }

    fn ends_at(&self, count: &u64, clock: u64) -> u64 {
        if *count == 0 { 0 } else { self.window_end(clock) }
    }

    fn limit(&self) -> u32 {
        self.limit
    }

    fn period_ms(&self) -> u64 {
        self.window_ms.get()
    }

    fn needs_precise_time(&self) -> bool {
        self.window_ms.get() <= MAX_LAG_MS
    }

    fn next_end(&self, now: u64) -> u64 {
        self.window_end(now)
    }

    fn save(&self, count: &u64, to: &mut Vec<Saved>) {
        to.push(Saved::Used(*count));
    }

    fn restore(&self, saved: &mut dyn Iterator<Item = Option<Saved>>, _: u64) -> u64 {
        match saved.next() {
            Some(Some(Saved::Used(count))) => count,
            _ => self.new_state(),
        }
    }
}
