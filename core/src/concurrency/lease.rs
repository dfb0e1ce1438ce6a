//! A held place.

use super::Places;
use super::acquire::SHORT_PAUSE_MS;
use super::grants::{Grants, Receipt};
use super::ledger::RowId;
use super::renewal::{Schedule, next_renewal_ms};
use crate::decision::{DecidedBy, Decision};
use crate::driver::Call;
use crate::key::{AsKey, KeyRef, OwnedKey};
use crate::sync::Lock;
use alloc::sync::Arc;
use core::{fmt, mem};

/// A held place. Dropping it starts the release. In the child of a fork it does nothing.
pub struct Lease {
    places: Arc<Places>,
    row: RowId,
    decision: Decision,
    /// `None` if the store needs no grants.
    claim: Option<Arc<Claim>>,
    is_released: bool,
}

/// What a lease shares with its renewal.
pub(super) struct Claim {
    pub(super) places: Arc<Places>,
    pub(super) key: OwnedKey,
    pub(super) number: u64,
    row: RowId,
    pub(super) acquired_ms: u64,
    /// Locked before a schedule, and never during a request, which can run the user's warning callback.
    pub(super) state: Lock<ClaimState>,
}

pub(super) struct ClaimState {
    /// `None` after the release.
    pub(super) receipt: Option<Receipt>,
    pub(super) due_ms: u64,
    /// Selects its group in the schedule.
    pub(super) loop_id: u64,
    /// `None` until renewal is started, and after the release.
    pub(super) schedule: Option<Arc<Schedule>>,
}

impl Claim {
    pub(super) fn is_valid(&self) -> bool {
        self.places.ledger.contains(self.row)
    }

    /// Stops the renewal, and starts the release in the store.
    fn release(&self) -> Call<()> {
        let mut state = self.state.lock();
        let (receipt, schedule, due_ms) = (state.receipt.take(), state.schedule.take(), state.due_ms);
        let loop_id = state.loop_id;
        drop(state);
        let call = match receipt {
            // After a clear, an anonymous grant of the same millisecond belongs to another lease.
            Some(receipt) if receipt.can_repeat_release() || self.is_valid() => {
                self.places.release(self.key.as_key(), receipt, schedule.as_ref())
            }
            _ => Call::done(()),
        };
        // Only now, so that the renewer stays to resend the release.
        if let Some(schedule) = schedule {
            schedule.remove(loop_id, due_ms, self.number);
        }
        call
    }
}

impl Lease {
    /// Creates a lease. Without a `receipt`, the store learns of it from its first renewal.
    pub(super) fn new(
        places: &Arc<Places>,
        key: KeyRef<'_>,
        row: RowId,
        decision: Decision,
        receipt: Option<Receipt>,
        acquired_ms: u64,
    ) -> Lease {
        let claim = (places.grants != Grants::None).then(|| {
            let due_ms = acquired_ms + next_renewal_ms(places.lease_ms, receipt.is_some());
            let receipt = Some(receipt.unwrap_or_else(|| places.new_receipt()));
            let state = Lock::new(ClaimState { receipt, due_ms, loop_id: 0, schedule: None });
            let number = places.ledger.next_arrival();
            Arc::new(Claim { places: Arc::clone(places), key: OwnedKey::new(key), number, row, acquired_ms, state })
        });
        Lease { places: Arc::clone(places), row, decision, claim, is_released: false }
    }

    pub fn decision(&self) -> &Decision {
        &self.decision
    }

    /// Has the lease renewed with the others of its limit. Returns the call that does so, unless that is running already.
    ///
    /// Drive the call in the background. It ends after the last release, and keeps no lease alive. If it is dropped, the
    /// next lease returns another one.
    #[must_use]
    pub fn renew(&self) -> Option<Call<()>> {
        self.renew_on(0, usize::MAX)
    }

    /// Like [`Lease::renew`], with one call for each `loop_id`, so that a lease does not depend on the event loop of
    /// another.
    ///
    /// `max_in_flight` is for a client with few connections, and caps the renewals of all event loops together. Further
    /// ones wait in the schedule, where they neither time out nor delay other calls.
    #[must_use]
    pub fn renew_on(&self, loop_id: u64, max_in_flight: usize) -> Option<Call<()>> {
        self.places.schedule.start(self.claim.as_ref()?, loop_id, max_in_flight)
    }

    /// Returns a call that renews only this lease and ends with its release, for a timer that belongs to a request.
    #[must_use]
    pub fn renew_alone(&self) -> Option<Call<()>> {
        self.claim.as_ref().and_then(|claim| Schedule::for_one_lease().start(claim, 0, 1))
    }

    /// Frees the place. The call ends when the store has replied or failed, by its deadline. Dropping it does not cancel
    /// the release. Later calls do nothing.
    pub fn release(&mut self) -> Call<()> {
        if mem::replace(&mut self.is_released, true) {
            return Call::done(());
        }
        if self.places.is_inherited() {
            mem::forget((self.claim.take(), Arc::clone(&self.places)));
            return Call::done(());
        }
        let Some(claim) = self.claim.take() else {
            self.places.ledger.remove(self.row, None);
            return Call::done(());
        };
        // The release is sent first, so that it reaches the store before the attempt of a waiter.
        let call = claim.release();
        self.places.ledger.remove(self.row, Some(self.yield_place(claim.acquired_ms)));
        call
    }

    /// Leaves a key's last place to other processes for a tenth of the time that it was held, and returns until when.
    /// Otherwise this process would take it back at once, and they would never find it free.
    fn yield_place(&self, acquired_ms: u64) -> u64 {
        let was_last = self.decision.remaining == 0 && self.decision.decided_by == DecidedBy::Store;
        if !was_last || !self.places.has_real_peers() {
            return 0;
        }
        let now_ms = self.places.steady_ms();
        // Dividing first lets jobs of under 10 ms add up to a pause.
        let until_ms = now_ms + (now_ms / 10).saturating_sub(acquired_ms / 10).min(SHORT_PAUSE_MS);
        self.places.ledger.yield_until(self.row, until_ms);
        until_ms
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
