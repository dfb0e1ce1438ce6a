//! A server's latency without a queue, including its jitter.
//!
//! It takes the maximum latency of each run of replies, and keeps the lowest of those. The minimum of single replies
//! would make the jitter of a distant server look like a queue.

/// The length of a run: enough replies to include the usual jitter.
const RUN_REPLIES: u32 = 32;

#[derive(Default)]
pub(super) struct Baseline {
    /// `None` until the first run has ended.
    pub(super) latency_ms: Option<u64>,
    run_replies: u32,
    run_max_ms: u64,
}

impl Baseline {
    pub(super) fn add(&mut self, latency_ms: u64) {
        self.run_replies += 1;
        self.run_max_ms = self.run_max_ms.max(latency_ms);
        if self.run_replies == RUN_REPLIES {
            let lowest_ms = self.latency_ms.unwrap_or(u64::MAX).min(self.run_max_ms);
            *self = Baseline { latency_ms: Some(lowest_ms), ..Baseline::default() };
        }
    }
}
