//! The detection of an unusual silence, which is all that a client with an offline queue shows of an outage.
//!
//! The time since the last reply would not prove one: in a burst, this process may not have read its replies yet. So a
//! waiting request sleeps for two *steps*. The first shows that the event loop has turned, and the second that no reply
//! has arrived although the process was free to read it.

use crate::driver::health::Health;
use crate::driver::request::in_flight::InFlight;

/// A step is this many times the server's latency, and at least `MIN_STEP_MS`. Two steps leave time for a new TLS connection.
const LATENCIES_PER_STEP: u64 = 2;
const MIN_STEP_MS: u64 = 50;
/// If a step ends later than this, the process was busy, and the step is repeated.
const MAX_DELAY_MS: u64 = 20;

#[derive(Clone, Copy)]
pub(super) struct SilenceTimer {
    sent_ms: u64,
    step_ms: u64,
    due_ms: u64,
    is_first_step: bool,
}

impl SilenceTimer {
    /// Returns `None` if the store has no use for it, or its latency is not known yet.
    #[inline]
    pub(super) fn start(in_flight: &InFlight, sent_ms: u64) -> Option<SilenceTimer> {
        // `clear`, which has no key, takes many round trips.
        if !in_flight.supervisor.profile.reads_first || in_flight.operation.key().is_none() {
            return None;
        }
        let step_ms = MIN_STEP_MS.max(LATENCIES_PER_STEP * in_flight.breaker.health.latency_ms()?);
        Some(SilenceTimer { sent_ms, step_ms, due_ms: sent_ms + step_ms, is_first_step: true })
    }

    /// Returns the timer that runs from now on. There is none once the server has replied, or counts as silent.
    pub(super) fn advance(self, health: &Health, now_ms: u64) -> Option<SilenceTimer> {
        if now_ms < self.due_ms {
            return Some(self);
        }
        if health.has_replied_after(self.sent_ms) {
            return None;
        }
        if self.is_first_step || now_ms > self.due_ms + MAX_DELAY_MS {
            return Some(SilenceTimer { due_ms: now_ms + self.step_ms, is_first_step: false, ..self });
        }
        health.fell_silent();
        None
    }

    pub(super) fn left_ms(self, now_ms: u64) -> u64 {
        self.due_ms.saturating_sub(now_ms)
    }
}
