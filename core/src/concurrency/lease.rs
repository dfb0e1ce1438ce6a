//! A held place, and its release.

use super::Places;
use super::ledger::RowId;
use super::renewal::{Schedule, next_renewal_ms};
use crate::decision::{DecidedBy, Decision};
use crate::driver::{Call, Step, Work};
use crate::key::{AsKey, KeyRef, OwnedKey};
use crate::sync::Lock;
use alloc::sync::Arc;
use core::task::Waker;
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
    pub(super) id: u64,
    row: RowId,
    sent_ms: u64,
    /// Locked before a schedule, and never during a request, which can run the user's warning callback.
    pub(super) state: Lock<ClaimState>,
}

#[derive(Default)]
pub(super) struct ClaimState {
    /// `None` until the store has counted the lease, and after the release.
    pub(super) grant: Option<Decision>,
    pub(super) due_ms: u64,
    /// `None` until renewal is started, and after the release.
    pub(super) schedule: Option<Arc<Schedule>>,
    pub(super) is_renewing: bool,
    /// A release that waits for the renewal in flight.
    pub(super) releaser: Option<Waker>,
}

impl Claim {
    pub(super) fn is_valid(&self) -> bool {
        self.places.ledger.contains(self.row)
    }
}

impl Lease {
    pub(super) fn new(
        places: &Arc<Places>,
        key: KeyRef<'_>,
        row: RowId,
        decision: Decision,
        grant: Option<Decision>,
        sent_ms: u64,
    ) -> Lease {
        let claim = (!places.needs_no_grants()).then(|| {
            let due_ms = sent_ms + next_renewal_ms(places.lease_ms, grant.is_some());
            let state = Lock::new(ClaimState { grant, due_ms, ..ClaimState::default() });
            let id = places.ledger.next_arrival();
            Arc::new(Claim { places: Arc::clone(places), key: OwnedKey::new(key), id, row, sent_ms, state })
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
        self.renew_bounded(usize::MAX)
    }

    /// Like [`Lease::renew`], for a client with few connections. Renewals beyond `max_in_flight` wait in the schedule,
    /// where they neither time out nor delay other calls.
    #[must_use]
    pub fn renew_bounded(&self, max_in_flight: usize) -> Option<Call<()>> {
        self.places.schedule.start(self.claim.as_ref()?, max_in_flight)
    }

    /// Returns a call that renews only this lease and ends with its release, for a timer that belongs to a request.
    #[must_use]
    pub fn renew_alone(&self) -> Option<Call<()>> {
        self.claim.as_ref().and_then(|claim| Schedule::for_one_lease().start(claim, 1))
    }

    /// Frees the place. The call ends when the store has replied, also to a renewal in flight. Dropping it does not cancel
    /// the release. A release that the store never gets expires. Later calls do nothing.
    pub fn release(&mut self) -> Call<()> {
        if mem::replace(&mut self.is_released, true) {
            return Call::done(());
        }
        if self.places.is_inherited() {
            mem::forget((self.claim.take(), Arc::clone(&self.places)));
            return Call::done(());
        }
        if let Some(claim) = &self.claim
            && self.decision.remaining == 0
            && self.decision.decided_by == DecidedBy::Store
        {
            self.places.yield_place(self.row, claim.sent_ms);
        }
        let call = self.claim.take().map_or(Call::done(()), Release::start);
        self.places.ledger.remove(self.row);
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

/// A release that overlaps a renewal. The renewal rolls back the other grant.
struct Release {
    claim: Arc<Claim>,
    rollback: Option<Call<()>>,
    /// Bounds the wait, because the caller may be blocking the thread that drives the renewal.
    ends_ms: u64,
}

impl Release {
    fn start(claim: Arc<Claim>) -> Call<()> {
        let (places, mut state) = (&claim.places, claim.state.lock());
        let (grant, is_renewing) = (state.grant.take(), state.is_renewing);
        let (schedule, due_ms) = (state.schedule.take(), state.due_ms);
        drop(state);
        if let Some(schedule) = schedule {
            schedule.remove(due_ms, claim.id);
        }
        // After a clear, a grant of the same millisecond belongs to another lease.
        let rollback = places.roll_back(claim.key.as_key(), grant.filter(|_| claim.is_valid()));
        if !is_renewing {
            return rollback;
        }
        let ends_ms = places.wide.steady_ms() + 2 * places.wide.settings().deadline_ms;
        Call::running(Release { claim, rollback: Some(rollback), ends_ms })
    }
}

impl Work<()> for Release {
    fn poll(&mut self, waker: &Waker) -> Result<(), Step<()>> {
        if let Some(rollback) = &mut self.rollback {
            rollback.poll(waker).answer()?;
            self.rollback = None;
        }
        let left_ms = self.ends_ms.saturating_sub(self.claim.places.wide.steady_ms());
        let mut state = self.claim.state.lock();
        state.releaser = Some(waker.clone());
        if state.is_renewing && left_ms > 0 { Err(Step::Sleep(Some(left_ms))) } else { Ok(()) }
    }
}
