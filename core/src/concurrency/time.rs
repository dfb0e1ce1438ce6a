//! The time of a concurrency limit, and all the rules for a test clock.
//!
//! Timeouts, renewals and reservations follow a test clock. Pauses and resends use the steady clock, because other
//! processes and the network do not follow it. Advancing a test clock frees no held lease.

use super::Places;
use crate::clock::Clock;
use alloc::sync::Arc;

impl Places {
    fn test_clock(&self) -> Option<&Clock> {
        self.wide.settings().clock.as_ref()
    }

    /// Returns the time of timeouts, renewals and reservations.
    pub(super) fn now_ms(&self) -> u64 {
        self.test_clock().map_or_else(|| self.steady_ms(), Clock::now_ms)
    }

    pub(super) fn steady_ms(&self) -> u64 {
        self.wide.steady_ms()
    }

    /// Returns how long to sleep until [`now_ms`](Places::now_ms) has advanced by `wait_ms`, or `None` if the clock wakes
    /// the caller.
    pub(super) fn timer_ms(&self, wait_ms: u64) -> Option<u64> {
        self.test_clock().map_or(Some(wait_ms), |clock| clock.timer_ms(wait_ms))
    }

    #[cfg(feature = "std")]
    pub(super) fn wake_on_clock_steps<T: crate::sync::Sleepers + 'static>(&self, sleepers: &Arc<T>) {
        if let Some(clock) = self.test_clock() {
            clock.add_sleepers(sleepers);
        }
    }

    /// Without threads, the binding wakes the calls.
    #[cfg(not(feature = "std"))]
    pub(super) fn wake_on_clock_steps<T>(&self, _: &Arc<T>) {}

    /// A test clock can jump past a lease's end before its renewal has run. The ledger still has that lease.
    pub(super) fn can_outrun_renewals(&self) -> bool {
        self.test_clock().is_some()
    }

    /// Returns whether the caller or the store has stalled for a whole lease, so that someone else may have the place.
    pub(super) fn has_expired(&self, sent_ms: u64, now_ms: u64) -> bool {
        now_ms >= sent_ms + self.lease_ms && self.test_clock().is_none()
    }

    /// Returns whether a call should ever pause for the sake of other processes.
    pub(super) fn has_real_peers(&self) -> bool {
        !self.is_in_memory() && self.test_clock().is_none()
    }

    /// Returns whether a background task of the store can resend releases. A test clock is user code, which must not run
    /// on the store's threads.
    pub(super) fn has_store_timers(&self) -> bool {
        self.wide.profile.transport.has_connections() && self.test_clock().is_none()
    }
}

/// Returns the shorter of two sleeps, where `None` has no end.
pub(super) fn sooner(one_ms: Option<u64>, other_ms: Option<u64>) -> Option<u64> {
    one_ms.into_iter().chain(other_ms).min()
}
