//! One renewal: a put in the wide limiter, where a lease that the store has lost also fits above the limit.

use super::grants::{Grants, StoredLease};
use super::pool::Pool;
use super::schedule::{Claim, Schedule};
use super::store::Store;
use crate::decision::Decision;
use crate::driver::{Reply, Sleep, StoreRequest};
use crate::key::AsKey;
use alloc::sync::Arc;
use core::task::Waker;

/// The longest time for which a store that works again misses a lease.
const MAX_UNCOUNTED_MS: u64 = 3_000;
/// The same for a store that is overloaded.
const MAX_YIELD_MS: u64 = 5_000;

/// Returns the time until the next renewal, by whether the store has just counted the lease.
pub(super) fn next_renewal_ms(lease_ms: u64, is_counted: bool) -> u64 {
    if is_counted { lease_ms / 3 } else { (lease_ms / 20).min(MAX_UNCOUNTED_MS) }
}

/// Dropping it puts the lease back into its schedule.
pub(super) struct Renewal {
    claim: Arc<Claim>,
    sent_ms: u64,
    put: StoreRequest,
}

impl Renewal {
    /// Starts renewing a lease that is due. Returns `None` if the renewal is postponed, or the lease has ended.
    pub(super) fn start(pool: &Pool, claim: Arc<Claim>, now_ms: u64) -> Option<Renewal> {
        let Pool { store, ledger, .. } = pool;
        if yields_to_checks(store, &claim, now_ms) {
            claim.state.lock().due_ms = now_ms + next_renewal_ms(store.lease_ms, false);
            claim.reschedule();
            return None;
        }
        if !ledger.rows.contains(claim.row) {
            return None;
        }
        let query = claim.state.lock().stored.as_mut()?.begin_put(claim.key.as_key());
        // If it ended at the deadline, a slow store would renew nothing.
        let left_ms = next_renewal_ms(store.lease_ms, true).max(store.deadline_ms());
        let put = store.wide.ask_store(query, store.wide.check_timeout_ms(Some(left_ms)));
        Some(Renewal { claim, sent_ms: now_ms, put })
    }

    pub(super) fn poll(&mut self, pool: &Pool, schedule: &Arc<Schedule>, waker: &Waker) -> Result<(), Sleep> {
        let Pool { store, ledger, releaser, .. } = pool;
        let key = self.claim.key.as_key();
        let result = self.put.poll(waker)?;
        if let Err(failure) = &result {
            store.wide.report_failed_check(key, failure, store.wide.fallback_for(failure).effect());
        } else {
            ledger.outage.end();
        }
        let has_ended = result.is_ok() || !self.put.may_have_run();
        let grant = result.ok().map(Reply::decision).filter(Decision::is_allowed);
        // The store has counted the lease from some time after the sending.
        let from_ms = if grant.is_some() { self.sent_ms } else { store.now_ms() };
        let is_valid = ledger.rows.contains(self.claim.row);

        let mut state = self.claim.state.lock();
        state.due_ms = from_ms + next_renewal_ms(store.lease_ms, grant.is_some());
        let unused = match &mut state.stored {
            Some(stored @ StoredLease::WithId { .. }) if !is_valid => Some(*stored),
            Some(stored) if is_valid && has_ended => stored.end_put(grant),
            // The lease has ended meanwhile. If it had an ID, its release has left a tombstone.
            _ => (store.grants != Grants::WithIds).then_some(StoredLease::Anonymous(grant)),
        };
        let loop_id = state.loop_id;
        drop(state);
        if let Some(unused) = unused {
            drop(releaser.release(key, unused, Some(schedule), loop_id));
        }
        Ok(())
    }
}

impl Drop for Renewal {
    fn drop(&mut self) {
        self.claim.reschedule();
    }
}

/// Returns whether a lease that the fallback has granted stays unknown to an overloaded store for now.
/// Otherwise a short job that was shed would cost the store as much as any other.
fn yields_to_checks(store: &Store, claim: &Claim, now_ms: u64) -> bool {
    let is_early = now_ms < claim.acquired_ms + next_renewal_ms(store.lease_ms, true).min(MAX_YIELD_MS);
    is_early && store.wide.is_shedding(claim.key.as_key())
}
