//! Load shedding: the estimate of a server's queue, and the choice of the checks that it can still answer in time.
//!
//! Behind a queue that is longer than the deadline, a server works at full speed and every reply is too late. Two rules
//! prevent that:
//!
//! - `overload`: while the server is overloaded, a check is shed if the requests in flight would make it late.
//! - `margin`: while a store's queue inside this process overflows, a check expires there early enough for a round trip.
//!
//! Both start only after late replies, so a store that always answers in time sheds nothing, whatever its latency and
//! however large a burst is. `ratios.rs` has the thresholds.

mod baseline;
mod margin;
mod overload;
mod period;
mod ratios;
mod wave;

use crate::sync::Lock;
use baseline::Baseline;
use margin::Margin;
use overload::Overload;
use ratios::{CLEANUP_DELAY, MAX_MARGIN, QUEUE_DELAY, TARGET_LATENCY};
use wave::Wave;

/// Rollbacks and tombstones may always have this many requests in flight, unless the server is overloaded for all keys.
const MIN_CLEANUP: usize = 4;

/// What one process knows about the queue in front of a server. It sees only its own requests.
#[derive(Default)]
pub(crate) struct Load(Lock<State>);

/// A request that is about to be sent.
pub(crate) struct Candidate {
    pub(crate) key_hash: Option<u64>,
    pub(crate) deadline_ms: u64,
    pub(crate) send_until_ms: u64,
    /// For how long its caller can use a reply. `None` for a request that is never shed, such as a refund.
    pub(crate) useful_ms: Option<u64>,
}

/// A request that has joined the server's queue.
#[derive(Clone, Copy)]
pub(crate) struct Admitted {
    /// The requests to a server are numbered in the order of their admission.
    pub(crate) number: u64,
    /// A store's queue inside this process must not send it after this time.
    pub(crate) send_until_ms: u64,
    /// The backlog when it was admitted, including itself.
    backlog: u64,
    sent_ms: u64,
    deadline_ms: u64,
    key_hash: Option<u64>,
}

impl Admitted {
    pub(crate) fn is_past_deadline(&self, now_ms: u64) -> bool {
        self.age_ms(now_ms) >= self.deadline_ms
    }

    fn age_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.sent_ms)
    }
}

#[derive(Default)]
struct State {
    /// The number of the newest request, and that of the newest one with a reply. Their difference is the *backlog*.
    ///
    /// An older request without a reply has been *overtaken*, and does not count: it is lost, or slow for its own reasons.
    sent: u64,
    answered: u64,
    last_sent_ms: u64,
    /// The latest replies.
    wave: Wave,
    baseline: Baseline,
    overload: Overload,
    margin: Margin,
}

impl State {
    /// Returns whether the server has been much faster before, so that the network does not explain its latency.
    fn has_queue(&self) -> bool {
        let delay_ms = QUEUE_DELAY.of(self.wave.deadline_ms);
        self.baseline.latency_ms.is_some_and(|usual_ms| self.wave.latency_ms > usual_ms + delay_ms)
    }
}

impl Load {
    /// Adds a request to the backlog. Returns `None` if it is shed.
    pub(crate) fn admit(&self, request: Candidate, now_ms: u64) -> Option<Admitted> {
        let Candidate { key_hash, deadline_ms, mut send_until_ms, useful_ms } = request;
        let mut state = self.0.lock();
        let backlog = state.sent - state.answered;
        if let Some(useful_ms) = useful_ms {
            // The whole backlog may have been lost with its connection. Only the reply to a new request can show that, so
            // one is admitted after each deadline without any.
            let has_sent_recently = now_ms < state.last_sent_ms + deadline_ms;
            if has_sent_recently && state.overload.applies_to(key_hash, deadline_ms, now_ms) {
                let is_shed = backlog > state.wave.replies_in(TARGET_LATENCY.of(useful_ms));
                state.overload.count_check(is_shed);
                if is_shed {
                    return None;
                }
            }
            let margin_ms = state.margin.ms(deadline_ms, now_ms).min(MAX_MARGIN.of(useful_ms));
            if margin_ms > 0 {
                send_until_ms = send_until_ms.min(now_ms + useful_ms - margin_ms);
            }
        }
        state.sent += 1;
        state.last_sent_ms = now_ms;
        Some(Admitted {
            number: state.sent,
            send_until_ms,
            backlog: backlog + 1,
            sent_ms: now_ms,
            deadline_ms,
            key_hash,
        })
    }

    /// Records a reply. `is_late` is false for a reply that was only read late, because its caller was stalled.
    pub(crate) fn replied(&self, request: &Admitted, is_late: bool, now_ms: u64) {
        let mut state = self.0.lock();
        state.margin.replied(request, is_late, now_ms);
        let has_wave_ended = state.wave.has_ended(now_ms);
        // The replies of one wave can be read in any order, so only an earlier wave overtakes a request.
        let overtaken = if has_wave_ended { state.answered } else { state.wave.answered_before };
        if request.number <= overtaken {
            return;
        }
        if has_wave_ended {
            let wave = state.wave;
            let has_queue = state.has_queue();
            state.overload.observe(&wave, has_queue);
            state.wave = Wave::new(request, state.answered, now_ms);
        }
        state.wave.add(request, is_late, now_ms);
        state.answered = state.answered.max(request.number);
        state.baseline.add(request.age_ms(now_ms));
    }

    /// Records that a request has no reply at its deadline.
    pub(crate) fn timed_out(&self, request: &Admitted, now_ms: u64) {
        let mut state = self.0.lock();
        if request.number > state.answered {
            state.overload.timed_out(request, now_ms);
        }
    }

    /// Records that a store's queue inside this process has dropped a request without sending it.
    pub(crate) fn not_sent(&self, request: &Admitted, now_ms: u64) {
        self.0.lock().margin.not_sent(request, now_ms);
    }

    /// Returns whether checks of a key may be shed, by either rule.
    pub(crate) fn is_shedding(&self, key_hash: Option<u64>, deadline_ms: u64, now_ms: u64) -> bool {
        let state = self.0.lock();
        state.overload.applies_to(key_hash, deadline_ms, now_ms) || state.margin.ms(deadline_ms, now_ms) > 0
    }

    /// Returns how many rollbacks or tombstones may be in flight. While the server has no queue, it is at least `if_idle`.
    ///
    /// A *tombstone* marks a lease as released, in case the request that acquires it is still on its way. Writing one is
    /// cleanup, like a rollback.
    pub(crate) fn cleanup_share(&self, if_idle: usize, deadline_ms: u64, now_ms: u64) -> usize {
        let state = self.0.lock();
        let share = state.wave.replies_in(CLEANUP_DELAY.of(deadline_ms)).try_into().unwrap_or(usize::MAX);
        if state.overload.applies_to(None, deadline_ms, now_ms) {
            share.max(1)
        } else if state.has_queue() {
            share.max(MIN_CLEANUP)
        } else {
            share.max(MIN_CLEANUP).max(if_idle)
        }
    }

    /// Forgets the backlog and the latencies. Requests in flight keep their numbers, and count as overtaken.
    pub(crate) fn clear(&self) {
        let mut state = self.0.lock();
        *state = State { sent: state.sent, answered: state.sent, ..State::default() };
    }

    /// Returns the number of the newest request that has a reply.
    pub(crate) fn answered(&self) -> u64 {
        self.0.lock().answered
    }
}
