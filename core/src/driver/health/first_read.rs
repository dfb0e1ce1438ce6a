//! The evidence that decides whether a user's client gets a read before a write: a failure or an unusual silence starts
//! that, and any reply ends it.

use super::Health;
use crate::sync::Ordering;

impl Health {
    /// Reports the reply to a read that goes before a write. It ends a timeout, but the errors so far still count. Otherwise a
    /// read-only server would never open the breaker.
    pub(in crate::driver) fn answered_read(&self, now_ms: u64) {
        let mut seen = self.seen.lock();
        seen.last_read_ms = now_ms;
        seen.unanswered_since_ms = None;
        seen.missed_deadline_ms = None;
        self.needs_read.store(0, Ordering::Relaxed);
    }

    /// Reports that the server has sent no reply for much longer than its latency. That is no failure yet.
    pub(in crate::driver) fn fell_silent(&self) {
        self.needs_read.store(1, Ordering::Relaxed);
    }

    pub(in crate::driver) fn needs_read(&self) -> bool {
        self.needs_read.load(Ordering::Relaxed) != 0
    }

    /// Returns the latency of the last reply.
    pub(in crate::driver) fn latency_ms(&self) -> Option<u64> {
        self.last_latency_ms.load(Ordering::Relaxed).checked_sub(1)
    }

    pub(in crate::driver) fn has_replied_after(&self, time_ms: u64) -> bool {
        self.seen.lock().has_replied_after(time_ms)
    }
}
