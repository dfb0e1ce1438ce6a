//! For how long a rule applies, and to which limiters.

/// A rule ends this many deadlines after the last sign of a long queue.
const CALM_DEADLINES: u64 = 3;
/// It ends this many deadlines after it was last started, at the latest, because shedding can itself cause those signs.
const MAX_DEADLINES: u64 = 30;

#[derive(Default)]
pub(super) struct Period {
    ends_ms: u64,
    latest_end_ms: u64,
    /// The longest latency of a late reply. Limiters with a longer deadline share the server, but have no problem.
    late_latency_ms: u64,
}

impl Period {
    pub(super) fn start(&mut self, deadline_ms: u64, now_ms: u64) {
        if !self.includes(now_ms) {
            *self = Period::default();
        }
        self.ends_ms = self.ends_ms.max(now_ms + CALM_DEADLINES * deadline_ms);
        self.latest_end_ms = self.latest_end_ms.max(now_ms + MAX_DEADLINES * deadline_ms);
    }

    /// Until its latest end, this also resumes a period after a lull.
    pub(super) fn prolong(&mut self, deadline_ms: u64, now_ms: u64) {
        self.ends_ms = self.ends_ms.max(now_ms + CALM_DEADLINES * deadline_ms).min(self.latest_end_ms);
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
