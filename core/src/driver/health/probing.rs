//! The right to probe a server whose circuit breaker is open, and the detection of freezes that keep a probe from running.
//!
//! A store with its own connections is probed by a background task. For any other store, one call a second is the probe.

use super::{Health, Observations, PROBE_INTERVAL_MS};
use crate::sync::Ordering;
use alloc::sync::Arc;

impl Health {
    /// Returns true to one caller a second, which then probes the server. While a background task probes, none does.
    pub fn take_probe(&self, now_ms: u64) -> bool {
        self.take_probe_for(false, now_ms)
    }

    /// Like `take_probe`. A key that has not failed itself may be on a healthy shard, so such keys share a second probe,
    /// which the hot keys of a dead shard cannot use up.
    pub(in crate::driver) fn take_probe_for(&self, is_other_key: bool, now_ms: u64) -> bool {
        let seen = &mut *self.seen.lock();
        let is_overdue = now_ms >= seen.probe_at_ms.max(seen.other_key_probe_at_ms) + PROBE_INTERVAL_MS;
        let due_ms = if is_other_key { &mut seen.other_key_probe_at_ms } else { &mut seen.probe_at_ms };
        let has_background_probe = seen.staleness.timer_due_ms.is_some();
        if has_background_probe || now_ms < *due_ms {
            return false;
        }
        *due_ms = now_ms + PROBE_INTERVAL_MS;
        // No call has tested the failure for a while, so it may be over. Other calls must not fail open on it.
        if is_overdue {
            seen.is_weak = true;
        }
        true
    }

    /// Returns the right to probe the server in the background, unless another task has it.
    pub(in crate::driver) fn begin_probing(self: &Arc<Health>, now_ms: u64) -> Option<Probing> {
        let staleness = &mut self.seen.lock().staleness;
        if staleness.timer_due_ms.is_some() {
            return None;
        }
        staleness.timer_due_ms = Some(now_ms);
        Some(Probing(Arc::clone(self)))
    }

    /// Returns how often the process was found to have been frozen while this server had failed.
    ///
    /// When the number grows, a store with connections must send its next request on a new one, at once. Connections and
    /// attempts from before the freeze may be dead, and their errors must not fail that request.
    pub fn thaws(&self) -> u64 {
        self.thaws.load(Ordering::Relaxed)
    }

    /// Returns true to the one call that goes to the server after a freeze.
    pub(in crate::driver) fn take_call_after_thaw(&self) -> bool {
        self.seen.lock().staleness.take_call()
    }

    /// Ends the stale state if a request that was sent after the last freeze has failed or timed out. It counts no failure.
    pub(in crate::driver) fn confirm_failure(&self, sent_ms: u64, now_ms: u64) {
        let mut seen = self.seen.lock();
        self.detect_freeze_by_timer(&mut seen, now_ms);
        seen.staleness.request_failed(sent_ms);
    }

    /// Detects a freeze between a connection failure and the next request. Call it before that request is written:
    /// afterwards the gap is no longer visible, and the failures of other old connections would look fresh.
    pub(in crate::driver) fn detect_freeze_before_request(&self, now_ms: u64) {
        if !self.is_troubled() {
            return;
        }
        let mut seen = self.seen.lock();
        if let (None, Some(written_ms)) = (seen.unanswered_since_ms, seen.last_written_ms) {
            seen.staleness.check_gap(written_ms, now_ms);
        }
    }

    /// Detects a freeze by the late timer of the background probe. Without `std` there is no such probe.
    ///
    /// The timer is checked even if the server has replied since: while a probe runs, nothing else detects a freeze.
    pub(super) fn detect_freeze_by_timer(&self, seen: &mut Observations, now_ms: u64) {
        if cfg!(feature = "std") && seen.staleness.check_timer(now_ms) && self.is_troubled() {
            self.thaws.store(self.thaws() + 1, Ordering::Relaxed);
        }
    }
}

/// The right to probe a server in the background. It ends when this value is dropped.
pub(crate) struct Probing(pub(crate) Arc<Health>);

impl Probing {
    /// Reports that the background task is running, and that its next timer fires within `next_ms`.
    pub(crate) fn heartbeat(&self, now_ms: u64, next_ms: u64) {
        let mut seen = self.0.seen.lock();
        self.0.detect_freeze_by_timer(&mut seen, now_ms);
        seen.staleness.timer_due_ms = Some(now_ms + next_ms);
    }
}

impl Drop for Probing {
    fn drop(&mut self) {
        self.0.seen.lock().staleness.timer_due_ms = None;
    }
}
