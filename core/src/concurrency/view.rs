//! The leases of a pool under one limit. It turns the outcome of an attempt into a lease or a denial, and applies the
//! fallback after a failure.

use super::grants::{Grant, Grants};
use super::lease::Lease;
use super::ledger::Ledger;
use super::pool::Pool;
use super::release::Releaser;
use super::rows::Bound;
use super::store::Store;
use crate::decision::{DecidedBy, Decision, Kind};
use crate::driver::{CallError, Failure, OnFailure, Supervisor};
use crate::key::KeyRef;
use alloc::sync::Arc;

/// The wait that decisions report, because nobody knows when work ends.
pub(super) const WAIT_MS: u64 = 1_000;

/// A lease, or the denial.
pub type Acquired = Result<Lease, Decision>;
pub(super) type AcquireResult = Result<Acquired, CallError>;

/// How an attempt has ended.
pub(super) enum AttemptOutcome {
    /// The limit is in memory, where the ledger decides.
    NoStore,
    Granted(Grant),
    Denied(Decision),
    Failed(Failure),
}

impl AttemptOutcome {
    /// Returns whether the store was only busy, or `None` if it has answered.
    pub(super) fn was_busy(&self) -> Option<bool> {
        if let AttemptOutcome::Failed(failure) = self { Some(failure.is_busy()) } else { None }
    }
}

pub(super) struct View {
    pub(super) pool: Arc<Pool>,
    pub(super) limit: u32,
    /// The store's wide limiter, under this limit.
    pub(super) limiter: Arc<Supervisor>,
}

impl View {
    pub(super) fn store(&self) -> &Store {
        &self.pool.store
    }

    pub(super) fn ledger(&self) -> &Ledger {
        &self.pool.ledger
    }

    pub(super) fn releaser(&self) -> &Releaser {
        &self.pool.releaser
    }

    /// Takes a free place in memory, without the allocations of a call.
    pub(super) fn acquire_in_memory(&self, key: KeyRef<'_>) -> Option<AcquireResult> {
        if self.store().grants != Grants::None {
            return None;
        }
        let now_ms = self.store().now_ms();
        self.ledger().expire_reservations(now_ms);
        let lease = self.admit_by_ledger(key, u64::MAX, DecidedBy::Store, now_ms).ok()?;
        Some(self.count(Ok(lease), None))
    }

    /// Decides a call by the outcome of its attempt. `arrival` is its position among waiters.
    pub(super) fn decide(&self, key: KeyRef<'_>, arrival: u64, outcome: AttemptOutcome) -> Acquired {
        match outcome {
            AttemptOutcome::NoStore => self.admit_by_ledger(key, arrival, DecidedBy::Store, self.store().now_ms()),
            AttemptOutcome::Granted(grant) => self.admit(key, grant),
            AttemptOutcome::Denied(denial) => Err(denial),
            AttemptOutcome::Failed(failure) => self.fall_back(key, arrival, &failure),
        }
    }

    /// Adds the result of a call to the stats.
    pub(super) fn count(&self, acquired: Acquired, was_busy: Option<bool>) -> AcquireResult {
        self.store().wide.count(acquired.as_ref().map_or_else(|denial| denial, Lease::decision), was_busy);
        Ok(acquired)
    }

    /// Creates the lease for a grant, or releases the grant.
    pub(super) fn admit(&self, key: KeyRef<'_>, grant: Grant) -> Acquired {
        // A grant must also fit beside this process's leases, which the store may not count yet after an outage.
        // Edge workers, where no shared renewer runs, skip this: a cancelled request leaves its lease in the ledger.
        let is_bounded = self.pool.schedule.is_running() || !self.ledger().reserved.is_empty();
        let limit = if is_bounded { self.limit } else { u32::MAX };
        match self.ledger().rows.add(key, Bound::Limit(limit)) {
            Ok((row, held)) => {
                let remaining = grant.decision.remaining.min(limit - held);
                let decision = Decision { remaining, reset_after_ms: WAIT_MS, ..grant.decision };
                Ok(Lease::new(&self.pool, key, row, decision, Some(grant.stored), grant.sent_ms))
            }
            Err(kind) => {
                self.releaser().discard(key, grant.stored);
                Err(denied(kind, grant.decision))
            }
        }
    }

    /// Creates a lease if this process's own leases leave room.
    fn admit_by_ledger(&self, key: KeyRef<'_>, arrival: u64, decided_by: DecidedBy, now_ms: u64) -> Acquired {
        let decision = self.decision(decided_by, now_ms);
        let (row, held) = self.ledger().rows.add(key, self.turn(arrival)).map_err(|kind| denied(kind, decision))?;
        let decision = Decision { remaining: self.limit - held, reset_after_ms: WAIT_MS, ..decision };
        Ok(Lease::new(&self.pool, key, row, decision, None, now_ms))
    }

    /// Returns the bound for a call that no store has decided.
    pub(super) fn turn(&self, arrival: u64) -> Bound {
        Bound::InTurn { limit: self.limit, arrival, max_keys: self.store().wide.settings().max_identities }
    }

    fn fall_back(&self, key: KeyRef<'_>, arrival: u64, failure: &Failure) -> Acquired {
        let rule = self.store().wide.fallback_for(failure);
        self.store().wide.report_failed_check(key, failure, rule.effect());
        let now_ms = self.store().now_ms();
        let uncounted = self.decision(DecidedBy::Nobody, now_ms);
        match rule {
            OnFailure::Local => self.admit_by_ledger(key, arrival, DecidedBy::Local, now_ms),
            OnFailure::Deny => Err(denied(Kind::Denied, uncounted)),
            OnFailure::Allow => {
                let (row, _) =
                    self.ledger().rows.add(key, Bound::Limit(u32::MAX)).map_err(|kind| denied(kind, uncounted))?;
                Ok(Lease::new(&self.pool, key, row, uncounted, None, now_ms))
            }
        }
    }

    /// Returns a denial for a key without a free place.
    pub(super) fn denial(&self, decided_by: DecidedBy, now_ms: u64) -> Decision {
        denied(Kind::Denied, self.decision(decided_by, now_ms))
    }

    /// Returns an allowed decision that has nothing left.
    pub(super) fn decision(&self, decided_by: DecidedBy, at_ms: u64) -> Decision {
        let (limit, degraded) = (self.limit, decided_by != DecidedBy::Store);
        Decision { limit, cost: 1, at_ms, retry_after_ms: Some(0), decided_by, degraded, ..Decision::default() }
    }
}

pub(super) fn denied(kind: Kind, decision: Decision) -> Decision {
    Decision { kind, remaining: 0, reset_after_ms: WAIT_MS, retry_after_ms: Some(WAIT_MS), ..decision }
}
