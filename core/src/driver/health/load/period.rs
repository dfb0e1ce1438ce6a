//! The period in which a shedding rule is active, and the limiters to which it applies.

/// A period ends this many deadlines after the last sign of a long queue.
const CALM_DEADLINES: u64 = 3;
/// Shedding can itself cause those signs, so a period ends at the latest this many deadlines after its last `start`.
const MAX_DEADLINES: u64 = 30;

#[derive(Default)]
pub(super) struct ActivePeriod {
    ends_ms: u64,
    /// `prolong` cannot move the end beyond this time.
    cap_ms: u64,
    /// The longest latency of a late reply. Limiters with a longer deadline share the server, but have no problem.
    late_latency_ms: u64,
}

impl ActivePeriod {
    /// Starts a period, or moves both the end and the cap of the current one.
    pub(super) fn start(&mut self, deadline_ms: u64, now_ms: u64) {
        if !self.includes(now_ms) {
            *self = ActivePeriod::default();
        }
        self.ends_ms = self.ends_ms.max(now_ms + CALM_DEADLINES * deadline_ms);
        self.cap_ms = self.cap_ms.max(now_ms + MAX_DEADLINES * deadline_ms);
    }

    /// Moves the end, up to the cap. Before the cap, this also resumes a period that has ended in a lull.
    pub(super) fn prolong(&mut self, deadline_ms: u64, now_ms: u64) {
        self.ends_ms = self.ends_ms.max(now_ms + CALM_DEADLINES * deadline_ms).min(self.cap_ms);
    }

    pub(super) fn note_late_reply(&mut self, latency_ms: u64) {
        self.late_latency_ms = self.late_latency_ms.max(latency_ms);
    }

    pub(super) fn includes(&self, now_ms: u64) -> bool {
        now_ms < self.ends_ms
    }

    pub(super) fn applies_to(&self, deadline_ms: u64, now_ms: u64) -> bool {
        self.includes(now_ms) && deadline_ms <= self.late_latency_ms
    }
}
