//! A cached denial, and the estimate of the store's clock that tells when a block ends.

use super::Ticket;
use crate::decision::Decision;
use crate::operation::Reply;
use crate::view::Limits;

/// A denial that the store has decided at some time between `sent_ms` and `received_ms`.
///
/// Expiry counts from `sent_ms`, so the cache denies no call that the store would allow. The reported waits count from
/// `received_ms`, so no caller is told to retry too early.
pub(super) struct CachedDenial {
    decision: Decision,
    /// The limits under which the check was denied. A view of the same counters can have others.
    pub(super) limits: Limits,
    /// The sequence number (logical time) at which the denied request started.
    pub(super) number: u64,
    sent_ms: u64,
    pub(super) received_ms: u64,
    /// The earliest time at which the key's block can end, or 0 if the key was not blocked.
    blocked_until_ms: u64,
    /// Whether the denial may answer a check in place of the store. False once the key's counters may have changed, as
    /// when this process has taken more permits. The denial then only gives a lower bound of the wait.
    pub(super) is_repeatable: bool,
}

impl CachedDenial {
    pub(super) fn new(
        decision: &Decision,
        ticket: &Ticket,
        is_repeatable: bool,
        clock: StoreClock,
        now_ms: u64,
    ) -> CachedDenial {
        let Ticket { limits, number, sent_ms, .. } = *ticket;
        let blocked_until_ms = if decision.blocked { clock.earliest_end_ms(decision) } else { 0 };
        CachedDenial {
            decision: *decision,
            limits,
            number,
            sent_ms,
            received_ms: now_ms,
            blocked_until_ms,
            is_repeatable,
        }
    }

    pub(super) fn is_block(&self) -> bool {
        self.decision.blocked
    }

    /// Returns whether the denied check would still be denied, because its wait has not passed.
    pub(super) fn is_valid_at(&self, now_ms: u64) -> bool {
        now_ms.checked_sub(self.sent_ms).is_some_and(|age_ms| Some(age_ms) < self.decision.retry_after_ms)
    }

    /// Returns whether this denial still saves round trips, and a newer one shows no fewer permits.
    pub(super) fn covers(&self, newer: &Decision, now_ms: u64) -> bool {
        self.is_repeatable && self.is_valid_at(now_ms) && self.decision.remaining <= newer.remaining
    }

    /// Returns whether a later read has found enough permits for the denied cost.
    ///
    /// If the read has found more permits than the denial predicts, the denial takes that count and is no longer repeated.
    pub(super) fn is_refuted(&mut self, read: &Ticket, reply: &Reply, now_ms: u64) -> bool {
        let permits = match reply {
            _ if read.limits.refills != self.limits.refills => 0,
            // The used permits (`usage.cost`) are the same in all views with these rates.
            Reply::Decision(usage) if read.is_usage && usage.policy == self.decision.policy => {
                self.decision.limit.saturating_sub(usage.cost)
            }
            _ if read.is_usage || read.limits != self.limits => 0,
            _ => reply.permits(),
        };
        if self.extrapolate(self.limits, permits, now_ms).is_some() {
            self.decision.remaining = permits;
            self.is_repeatable = false;
        }
        permits >= self.decision.cost
    }

    /// Returns the denial for a check with the same limits and cost, if the denial is younger than `max_age_ms` and all
    /// its fields are still correct.
    pub(super) fn repeat(&self, limits: Limits, cost: u32, max_age_ms: u64, now_ms: u64) -> Option<Decision> {
        // `remaining` changes after `reset_after_ms`.
        let is_fresh = now_ms < self.sent_ms + max_age_ms.min(self.decision.reset_after_ms);
        let is_same = self.is_repeatable && self.limits == limits && self.decision.cost == cost;
        let aged = self.aged(self.decision, now_ms);
        (is_fresh && is_same && self.is_valid_at(now_ms) && aged.blocked == self.decision.blocked).then_some(aged)
    }

    /// Derives a denial for any `cost`, if the cached one shows that this cost cannot be allowed yet.
    pub(super) fn extrapolate(&self, limits: Limits, cost: u32, now_ms: u64) -> Option<Decision> {
        let mut decision = Decision { cost, ..self.decision };
        if cost < self.decision.cost {
            // A smaller cost may be allowed as soon as `remaining` increases.
            decision.retry_after_ms = Some(decision.reset_after_ms);
        }
        let is_valid = self.is_valid_at(now_ms) && Some(now_ms - self.sent_ms) < decision.retry_after_ms;
        if is_valid && self.limits == limits && decision.remaining < cost {
            Some(self.aged(decision, now_ms))
        } else {
            None
        }
    }

    /// Advances a decision's times to `now_ms`. The `at_ms` of a blocked decision stays, because it is the end of the block.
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

/// The last reading of the store's clock, which showed `store_ms` at some time between `sent_ms` and `received_ms`.
///
/// The reading converts the end of a block to this process's clock. A blocked decision has that end in `at_ms`, by the
/// store's clock. The decision's waits are no substitute, because they can be much longer than the block. It also dates
/// late charges.
#[derive(Clone, Copy, Default)]
pub(super) struct StoreClock {
    store_ms: u64,
    sent_ms: u64,
    /// `None` before the first reading.
    received_ms: Option<u64>,
}

impl StoreClock {
    /// Takes a reading from a decision, unless the key is blocked: `at_ms` is then not the store's current time.
    pub(super) fn observe(&mut self, decision: &Decision, sent_ms: u64, received_ms: u64) {
        if !decision.blocked {
            *self = StoreClock { store_ms: decision.at_ms, sent_ms, received_ms: Some(received_ms) };
        }
    }

    /// Returns how far the store's clock is at least ahead of the local one, or 0 if the reading allows that they agree.
    pub(super) fn shift_ms(self) -> i64 {
        let Some(received_ms) = self.received_ms else { return 0 };
        let may_agree = (self.sent_ms..=received_ms).contains(&self.store_ms);
        if may_agree { 0 } else { self.store_ms.cast_signed() - received_ms.cast_signed() }
    }

    /// Returns the earliest local time at which a block can end. Before the first reading, the clocks are assumed to agree.
    fn earliest_end_ms(self, blocked: &Decision) -> u64 {
        blocked.at_ms.saturating_add(self.sent_ms).saturating_sub(self.store_ms)
    }

    /// Returns the latest local time at which a block can end. Before the first reading, the only bound is `reset_after_ms`.
    pub(super) fn latest_end_ms(self, blocked: &Decision, now_ms: u64) -> u64 {
        let by_clock =
            self.received_ms.map(|received_ms| blocked.at_ms.saturating_add(received_ms).saturating_sub(self.store_ms));
        now_ms.saturating_add(blocked.reset_after_ms).min(by_clock.unwrap_or(u64::MAX))
    }
}
