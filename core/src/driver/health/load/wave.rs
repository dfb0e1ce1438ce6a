//! A *wave*: replies that arrive together, such as those of one batch, and the throughput that they show.
//!
//! They count as one measurement, because the newest call of a batch can be in time while all others are late.

use super::Admitted;
use super::ratios::WAVES_PER_DEADLINE;

#[derive(Clone, Copy, Default)]
pub(super) struct Wave {
    pub(super) began_ms: u64,
    /// Requests up to this number had a reply, or were overtaken, before the wave began.
    pub(super) answered_before: u64,
    /// The largest backlog and latency of its requests, and the shortest deadline.
    pub(super) backlog: u64,
    pub(super) latency_ms: u64,
    pub(super) deadline_ms: u64,
    pub(super) late_replies: u32,
    pub(super) slowest_key: Option<u64>,
}

impl Wave {
    /// Returns an empty wave for the reply to `first`.
    pub(super) fn new(first: &Admitted, answered_before: u64, now_ms: u64) -> Wave {
        Wave { began_ms: now_ms, answered_before, deadline_ms: first.deadline_ms, ..Wave::default() }
    }

    pub(super) fn has_ended(&self, now_ms: u64) -> bool {
        now_ms >= self.began_ms + self.deadline_ms.div_ceil(WAVES_PER_DEADLINE)
    }

    pub(super) fn add(&mut self, request: &Admitted, is_late: bool, now_ms: u64) {
        self.backlog = self.backlog.max(request.backlog);
        if request.age_ms(now_ms) >= self.latency_ms {
            self.latency_ms = request.age_ms(now_ms);
            self.slowest_key = request.key_hash;
        }
        self.deadline_ms = self.deadline_ms.min(request.deadline_ms);
        self.late_replies = self.late_replies.saturating_add(is_late.into());
    }

    /// Returns how many requests of this process the server answers in so many milliseconds.
    ///
    /// By Little's law, its throughput is the backlog divided by the latency.
    pub(super) fn replies_in(&self, ms: u64) -> u64 {
        self.backlog.saturating_mul(ms) / self.latency_ms.max(1)
    }
}
