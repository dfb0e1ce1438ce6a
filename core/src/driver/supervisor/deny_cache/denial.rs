//! One cached denial, and how it ages.

use super::Ticket;
use crate::decision::Decision;
use crate::operation::Reply;
use crate::quota::Limits;

/// The store decided between `sent_ms` and `received_ms`. The denial expires by the first time, and its waits count from
/// the second. So it denies no call that would pass, and tells nobody to retry too early.
pub(super) struct CachedDenial {
    decision: Decision,
    limits: Limits,
    /// The number of its ticket.
    pub(super) number: u64,
    sent_ms: u64,
    pub(super) received_ms: u64,
    /// The earliest end of its block, or 0.
    blocked_until_ms: u64,
    /// False once this process may have taken more permits. Then it is only a lower bound of the wait.
    pub(super) is_exact: bool,
}

impl CachedDenial {
    pub(super) fn new(
        decision: &Decision,
        ticket: &Ticket,
        is_exact: bool,
        clock: StoreClock,
        now_ms: u64,
    ) -> CachedDenial {
        let Ticket { limits, number, sent_ms, .. } = *ticket;
        let blocked_until_ms = if decision.blocked { clock.earliest_end_ms(decision) } else { 0 };
        CachedDenial { decision: *decision, limits, number, sent_ms, received_ms: now_ms, blocked_until_ms, is_exact }
    }

    pub(super) fn is_block(&self) -> bool {
        self.decision.blocked
    }

    pub(super) fn holds(&self, now_ms: u64) -> bool {
        now_ms.checked_sub(self.sent_ms).is_some_and(|age_ms| Some(age_ms) < self.decision.retry_after_ms)
    }

    /// Takes note of the permits that a later read has found. Returns whether they are enough for the denied cost.
    pub(super) fn is_refuted(&mut self, read: &Ticket, reply: &Reply, now_ms: u64) -> bool {
        let permits = match reply {
            // What is used is the same in every view.
            Reply::Decision(usage) if read.is_usage && usage.policy == self.decision.policy => {
                self.decision.limit.saturating_sub(usage.cost)
            }
            _ if read.is_usage || read.limits != self.limits => 0,
            _ => reply.permits(),
        };
        if self.extrapolate(self.limits, permits, now_ms).is_some() {
            (self.decision.remaining, self.is_exact) = (permits, false);
        }
        permits >= self.decision.cost
    }

    /// Returns the denial for the same check, if it is younger than `max_age_ms` and all its fields still hold.
    pub(super) fn repeat(&self, limits: Limits, cost: u32, max_age_ms: u64, now_ms: u64) -> Option<Decision> {
        // `remaining` changes after `reset_after_ms`.
        let is_fresh = now_ms < self.sent_ms + max_age_ms.min(self.decision.reset_after_ms);
        let is_same = self.is_exact && (self.limits, self.decision.cost) == (limits, cost);
        let aged = self.aged(self.decision, now_ms);
        (is_fresh && is_same && self.holds(now_ms) && aged.blocked == self.decision.blocked).then_some(aged)
    }

    /// Returns a denial for any cost that cannot pass yet.
    pub(super) fn extrapolate(&self, limits: Limits, cost: u32, now_ms: u64) -> Option<Decision> {
        let mut decision = Decision { cost, ..self.decision };
        if cost < self.decision.cost {
            decision.retry_after_ms = Some(decision.reset_after_ms);
        }
        let holds = self.holds(now_ms) && Some(now_ms - self.sent_ms) < decision.retry_after_ms;
        (holds && self.limits == limits && decision.remaining < cost).then(|| self.aged(decision, now_ms))
    }

    fn aged(&self, decision: Decision, now_ms: u64) -> Decision {
        let elapsed_ms = now_ms.saturating_sub(self.received_ms);
        Decision {
            blocked: now_ms < self.blocked_until_ms,
            at_ms: decision.at_ms + if decision.blocked { 0 } else { elapsed_ms },
            reset_after_ms: decision.reset_after_ms.saturating_sub(elapsed_ms),
            retry_after_ms: decision.retry_after_ms.map(|wait_ms| wait_ms.saturating_sub(elapsed_ms).max(1)),
            ..decision
        }
    }
}

/// The last reading of the store's clock: it showed `store_ms` at some time between `sent_ms` and `received_ms`.
///
/// A blocked decision has the end of its block in `at_ms`, by that clock. Its waits can be much longer than the block.
#[derive(Clone, Copy, Default)]
pub(super) struct StoreClock {
    store_ms: u64,
    sent_ms: u64,
    received_ms: Option<u64>,
}

impl StoreClock {
    pub(super) fn observe(&mut self, decision: &Decision, sent_ms: u64, received_ms: u64) {
        if !decision.blocked {
            *self = StoreClock { store_ms: decision.at_ms, sent_ms, received_ms: Some(received_ms) };
        }
    }

    /// Before the first reading, this assumes that both clocks agree.
    fn earliest_end_ms(self, blocked: &Decision) -> u64 {
        blocked.at_ms.saturating_add(self.sent_ms).saturating_sub(self.store_ms)
    }

    pub(super) fn latest_end_ms(self, blocked: &Decision, now_ms: u64) -> u64 {
        let by_clock =
            self.received_ms.map(|received_ms| blocked.at_ms.saturating_add(received_ms).saturating_sub(self.store_ms));
        now_ms.saturating_add(blocked.reset_after_ms).min(by_clock.unwrap_or(u64::MAX))
    }
}
