//! A held place.

use super::grants::{Grants, StoredLease};
use super::groups::LASTING_LOOP;
use super::pool::Pool;
use super::renewal::next_renewal_ms;
use super::renewer::Renewer;
use super::rows::RowId;
use super::schedule::{Claim, ClaimState, Schedule};
use crate::decision::{DecidedBy, Decision};
use crate::driver::Call;
use crate::key::{AsKey, KeyRef, OwnedKey};
use crate::sync::Lock;
use alloc::format;
use alloc::sync::Arc;
use core::{fmt, mem};

/// The minimum interval between two warnings about a missing thread.
const REPEAT_MS: u64 = 60_000;

/// A held place. Dropping it starts the release. In the child of a fork it does nothing.
pub struct Lease {
    pool: Arc<Pool>,
    row: RowId,
    decision: Decision,
    /// `None` if the store needs no grants.
    claim: Option<Arc<Claim>>,
    is_released: bool,
}

impl Lease {
    /// Creates a lease. Without `stored`, the store learns of it from its first renewal.
    pub(super) fn new(
        pool: &Arc<Pool>,
        key: KeyRef<'_>,
        row: RowId,
        decision: Decision,
        stored: Option<StoredLease>,
        acquired_ms: u64,
    ) -> Lease {
        let claim = (pool.store.grants != Grants::None).then(|| {
            let due_ms = acquired_ms + next_renewal_ms(pool.store.lease_ms, stored.is_some());
            let stored = Some(stored.unwrap_or_else(|| pool.store.new_stored_lease()));
            let state = Lock::new(ClaimState { stored, due_ms, loop_id: LASTING_LOOP, schedule: None });
            let number = pool.ledger.next_arrival();
            Arc::new(Claim { key: OwnedKey::new(key), number, row, acquired_ms, state })
        });
        Lease { pool: Arc::clone(pool), row, decision, claim, is_released: false }
    }

    pub fn decision(&self) -> &Decision {
        &self.decision
    }

    /// Has the lease renewed with the others of its limit. Returns the call that does so, unless that is running already.
    ///
    /// Drive the call in the background. It ends a few seconds after the last release, and keeps no lease alive. If it is
    /// dropped, the next lease returns another one.
    #[must_use]
    pub fn renew(&self) -> Option<Call<()>> {
        self.renew_on(LASTING_LOOP, usize::MAX)
    }

    /// Like [`Lease::renew`], with one call for each `loop_id`, so that a lease does not depend on the event loop of
    /// another.
    ///
    /// An event loop can be closed right after its job. So the call ends with the loop's last lease, once the store has
    /// confirmed its releases, unless a failed release has to be resent. If the call is dropped, those of other loops
    /// take over. The `loop_id` 0 is for a thread, and means `renew`.
    ///
    /// `max_in_flight` is for a client with few connections, and caps the renewals of all event loops together. Further
    /// ones wait in the schedule, where they neither time out nor delay other calls.
    #[must_use]
    pub fn renew_on(&self, loop_id: u64, max_in_flight: usize) -> Option<Call<()>> {
        self.renew_in(&self.pool.schedule, self.claim.as_ref()?, loop_id, max_in_flight)
    }

    /// Returns a call that renews only this lease and ends with its release, for a timer that belongs to a request.
    #[must_use]
    pub fn renew_alone(&self) -> Option<Call<()>> {
        let claim = self.claim.as_ref()?;
        self.renew_in(&Schedule::for_one_lease(), claim, LASTING_LOOP, 1)
    }

    /// Warns that no thread could be started for the call that [`Lease::renew`] has returned.
    pub fn warn_of_missing_thread(&self, cause: &dyn fmt::Display) {
        let Pool { store, thread_warnings, .. } = &*self.pool;
        if thread_warnings.allows(store.steady_ms(), REPEAT_MS) {
            (store.wide.settings().warn)(&format!(
                "the leases of {:?} are not renewed ({cause}), so they can expire while their jobs run; \
                 raise the process's limit on threads or memory",
                store.wide.name()
            ));
        }
    }

    fn renew_in(
        &self,
        schedule: &Arc<Schedule>,
        claim: &Arc<Claim>,
        loop_id: u64,
        max_in_flight: usize,
    ) -> Option<Call<()>> {
        if self.pool.store.is_inherited() {
            return None;
        }
        let needs_renewer = schedule.add(claim, loop_id, self.pool.store.steady_ms());
        needs_renewer.then(|| Renewer::start(&self.pool, schedule, loop_id, max_in_flight))
    }

    /// Frees the place. The call ends when the store has replied or failed, by its deadline. Dropping it does not cancel
    /// the release. Later calls do nothing.
    pub fn release(&mut self) -> Call<()> {
        if mem::replace(&mut self.is_released, true) {
            return Call::done(());
        }
        let Pool { store, ledger, .. } = &*self.pool;
        if store.is_inherited() {
            mem::forget((self.claim.take(), Arc::clone(&self.pool)));
            return Call::done(());
        }
        let Some(claim) = self.claim.take() else {
            ledger.rows.remove(self.row, None);
            return Call::done(());
        };
        // The release is sent first, so that it reaches the store before the attempt of a waiter.
        let call = self.release_in_store(&claim);
        let was_last = self.decision.remaining == 0 && self.decision.decided_by == DecidedBy::Store;
        let free_at_ms = if was_last && store.has_real_peers() {
            ledger.pauses.yield_place(self.row.hash, claim.acquired_ms, store.steady_ms())
        } else {
            0
        };
        ledger.rows.remove(self.row, Some(free_at_ms));
        call
    }

    /// Stops the renewal, and starts the release in the store.
    fn release_in_store(&self, claim: &Claim) -> Call<()> {
        let mut state = claim.state.lock();
        let (stored, schedule, due_ms) = (state.stored.take(), state.schedule.take(), state.due_ms);
        let loop_id = state.loop_id;
        drop(state);
        let call = match stored {
            // After a clear, an anonymous grant of the same millisecond belongs to another lease.
            Some(stored) if stored.can_repeat_release() || !self.pool.ledger.was_cleared_since(claim.number) => {
                self.pool.releaser.release(claim.key.as_key(), stored, schedule.as_ref(), loop_id)
            }
            _ => Call::done(()),
        };
        // Only now, so that the renewer stays to resend the release.
        if let Some(schedule) = schedule {
            schedule.remove(loop_id, due_ms, claim.number);
        }
        call
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        drop(self.release());
    }
}

/// Keys can be secrets, so the key is not shown.
impl fmt::Debug for Lease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lease").field("decision", &self.decision).finish_non_exhaustive()
    }
}
