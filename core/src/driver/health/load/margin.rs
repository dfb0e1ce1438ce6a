//! The *margin*: the time that a check must have left when it leaves a store's queue in this process.
//!
//! A FIFO queue that overflows sends each request in its last millisecond, so that every reply is late. With a margin,
//! requests expire in the queue earlier, and those that are sent still have time for a round trip.

use super::Admitted;
use super::period::ActivePeriod;
use super::ratios::{EXPIRED_AGE, MARGIN_SLACK, MAX_MARGIN};

/// The margin shrinks by 1 ms per this interval, so it tracks the slowest recent requests and recovers from a stall.
const DECAY_MS: u64 = 8;

#[derive(Default)]
pub(super) struct Margin {
    /// The period in which requests expire in the queue.
    overflow: ActivePeriod,
    margin_ms: u64,
    measured_ms: u64,
}

impl Margin {
    /// Returns 0 unless the queue overflows, and a reply has been late meanwhile.
    pub(super) fn ms(&self, deadline_ms: u64, now_ms: u64) -> u64 {
        if self.overflow.applies_to(deadline_ms, now_ms) { self.decayed_ms(now_ms) } else { 0 }
    }

    fn decayed_ms(&self, now_ms: u64) -> u64 {
        self.margin_ms.saturating_sub(now_ms.saturating_sub(self.measured_ms) / DECAY_MS)
    }

    pub(super) fn not_sent(&mut self, request: &Admitted, now_ms: u64) {
        let was_cancelled = request.age_ms(now_ms) < EXPIRED_AGE.of(request.deadline_ms);
        if was_cancelled {
            return;
        }
        if self.overflow.includes(now_ms) {
            self.overflow.prolong(request.deadline_ms, now_ms);
        } else {
            self.overflow.start(request.deadline_ms, now_ms);
        }
    }

    pub(super) fn replied(&mut self, request: &Admitted, is_late: bool, now_ms: u64) {
        if is_late {
            self.overflow.note_late_reply(request.age_ms(now_ms));
        }
        // The store does not report when it sent the request. That was `send_until_ms` at the latest, which gives a lower
        // bound for the round trip.
        let Some(round_trip_ms) = now_ms.checked_sub(request.send_until_ms) else { return };
        let needed_ms = (round_trip_ms + MARGIN_SLACK.of(request.deadline_ms)).min(MAX_MARGIN.of(request.deadline_ms));
        if needed_ms >= self.decayed_ms(now_ms) {
            self.margin_ms = needed_ms;
            self.measured_ms = now_ms;
        }
    }
}
