//! The rules for the result of a call: who may get a lease, from whom, and when.

use super::calls::{Caller, MAX_PAUSE_MS};
use crate::leases::world::{TICK_MS, World};
use ratelimit_core::concurrency::Acquired;
use ratelimit_core::driver::OnFailure;
use ratelimit_core::{DecidedBy, Decision};

/// How long a call that the store has not denied waits through a failure.
const SHORT_OUTAGE_MS: u64 = 2_000;
const LONG_OUTAGE_MS: u64 = 15_000;

impl World {
    pub(in crate::leases) fn check_result(&mut self, index: usize, position: usize, acquired: &Acquired) {
        self.check_contention(index, position, acquired);
        match acquired {
            Ok(lease) => {
                self.check_limit(index, position, lease.decision());
                if lease.decision().degraded {
                    self.check_wait_for_store(index, position, lease.decision());
                    self.check_store_has_failed(index, position);
                } else {
                    self.check_order(index, position);
                }
            }
            Err(denial) => self.check_denial(index, position, denial),
        }
    }

    /// If each process decided alone while they contend, all of them would admit a whole limit.
    fn check_contention(&self, index: usize, position: usize, acquired: &Acquired) {
        let (caller, now_ms) = (&self.processes[index].callers[position], self.clock.now_ms());
        let Some(contended_ms) = caller.contended_ms else { return };
        // A later attempt of a waiter is not sent, and so not seen, if a failure has opened the circuit breaker.
        if now_ms > contended_ms && self.processes[index].trouble.has_failed_since(contended_ms) {
            return;
        }
        let is_right = match acquired {
            // A waiter can still get the grant of another one.
            Ok(lease) => !lease.decision().degraded && caller.kind.timeout_ms() > 0,
            Err(denial) => denial.degraded && denial.decided_by == DecidedBy::Nobody,
        };
        assert!(is_right, "a contended call is not denied at {now_ms}");
    }

    /// Returns whether the ledger of a process has room under a limit.
    fn has_room(&self, index: usize, limit: u32) -> bool {
        self.processes[index].holders.len() + self.reservations.in_memory(self.clock.now_ms()) < limit as usize
    }

    fn check_denial(&self, index: usize, position: usize, denial: &Decision) {
        let (callers, now_ms) = (&self.processes[index].callers, self.clock.now_ms());
        let Caller { limit, kind, began_ms, .. } = callers[position];
        assert!(now_ms >= began_ms + kind.timeout_ms(), "a waiter gives up early at {now_ms}");
        assert_eq!((denial.retry_after_ms, denial.timed_out), (Some(1_000), kind.timeout_ms() > 0));
        let is_local = self.is_in_memory() || denial.decided_by == DecidedBy::Local;
        // A call that does not wait is behind the whole line, even behind calls that came during its attempt.
        let is_ahead = |(other, caller): (usize, &Caller)| {
            caller.limit == limit && (other < position || (kind.timeout_ms() == 0 && caller.kind.timeout_ms() > 0))
        };
        let ahead: Vec<_> = callers.iter().enumerate().filter(|other| is_ahead(*other)).collect();
        let is_first = ahead.is_empty();
        assert!(
            !(is_local && is_first && self.has_room(index, limit)),
            "a local denial beside a free place at {now_ms}"
        );
        // The first waiter has seen the store fail, and nothing but failures since this call began.
        let is_failing = ahead.first().is_some_and(|(_, first)| {
            first.store_worked_ms < began_ms && first.store_worked_ms + MAX_PAUSE_MS + TICK_MS < now_ms
        });
        let has_spare = self.processes[index].holders.len() + ahead.len() < limit as usize;
        assert!(!(is_failing && has_spare), "a waiter keeps a call from the fallback at {now_ms}");
    }

    fn check_limit(&self, index: usize, position: usize, grant: &Decision) {
        let (process, now_ms) = (&self.processes[index], self.clock.now_ms());
        let limit = process.callers[position].limit;
        let is_within_limit = match grant.decided_by {
            // A stalled process reads its reply after others have taken places.
            DecidedBy::Store => self.held_before(grant) < limit as usize || now_ms == process.trouble.stall_ends_ms,
            DecidedBy::Local => self.has_room(index, limit) && self.setup.on_failure != OnFailure::Deny,
            DecidedBy::Nobody => self.setup.on_failure == OnFailure::Allow && !process.is_swap(),
        };
        assert!(is_within_limit, "more than the limit at {now_ms}: {grant:?}");
        let may_exceed = (self.setup.renews_alone && !self.is_in_memory()) || grant.decided_by == DecidedBy::Nobody;
        assert!(self.has_room(index, limit) || may_exceed, "one process exceeds the limit at {now_ms}");
    }

    /// Counts the places that the store must have known when it made a grant.
    fn held_before(&self, grant: &Decision) -> usize {
        // It may have granted some later under a higher limit, which then arrived first.
        let leases = self.processes.iter().flat_map(|process| &process.holders).map(|(lease, _)| lease.decision());
        let later = leases.filter(|other| other.at_ms >= grant.at_ms && other.limit > grant.limit).count();
        let reserved = self.store.held().filter(|other| other.is_reservation && other.at_ms < grant.at_ms);
        self.certain_leases().saturating_sub(later) + reserved.count()
    }

    /// A waiter keeps waiting at a busy store, and through a short failure.
    fn check_wait_for_store(&self, index: usize, position: usize, grant: &Decision) {
        let (process, now_ms) = (&self.processes[index], self.clock.now_ms());
        let Caller { limit, kind, began_ms, denied_ms, .. } = process.callers[position];
        let has_time = now_ms < began_ms + kind.timeout_ms();
        let failed_ms = process.trouble.failing_since_ms(limit).map(|since_ms| now_ms - since_ms);
        assert!(!has_time || failed_ms.is_some(), "a waiter leaves a busy store at {now_ms}");
        if grant.decided_by != DecidedBy::Local || kind.timeout_ms() == 0 {
            return;
        }
        if denied_ms.is_some() {
            let is_long = failed_ms >= Some(self.setup.lease_ms.min(LONG_OUTAGE_MS));
            assert!(is_long, "a denied waiter falls back in a short outage at {now_ms}");
        } else {
            assert!(!has_time || failed_ms >= Some(SHORT_OUTAGE_MS), "a waiter falls back early at {now_ms}");
        }
    }

    fn check_store_has_failed(&mut self, index: usize, position: usize) {
        let (process, now_ms) = (&mut self.processes[index], self.clock.now_ms());
        let is_healthy = process.callers[position].began_ms >= process.trouble.in_doubt.end;
        let is_probing = process.is_probing(now_ms);
        assert!(!is_healthy || is_probing, "degraded beside a healthy store at {now_ms}");
        if is_probing {
            // The store counts this lease from its first renewal.
            let counted_ms = now_ms
                + self.setup.lease_ms / 20
                + (2 + u64::from(self.setup.reorders)) * TICK_MS
                + process.queueing_ms();
            process.trouble.in_doubt.end = process.trouble.in_doubt.end.max(counted_ms);
        }
    }

    fn check_order(&self, index: usize, position: usize) {
        let (process, now_ms) = (&self.processes[index], self.clock.now_ms());
        let Caller { limit, kind, .. } = process.callers[position];
        // A call that does not wait never joins the line, so it can use a place that the store had to spare.
        let has_turn = kind.timeout_ms() > 0 || self.is_in_memory();
        let is_overtaken = |other: &Caller| other.limit == limit && other.waits_from_ms <= now_ms;
        let overtakes = has_turn && process.callers[..position].iter().any(is_overtaken);
        assert!(!overtakes || now_ms < process.trouble.in_doubt.end, "a waiter is overtaken at {now_ms}");
    }
}
