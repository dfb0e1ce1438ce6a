//! The leases that wait for their next renewal, and their releases that wait for the store.
//!
//! A pool has one schedule. In an edge worker each lease has its own, because timers end with their request.

use super::grants::StoredLease;
use super::groups::{Groups, LASTING_LOOP};
use super::release_queue::Releases;
use super::rows::RowId;
use crate::driver::StoreRequest;
use crate::key::OwnedKey;
use crate::sync::Lock;
use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::task::Waker;

/// What a lease shares with its renewal.
pub(super) struct Claim {
    pub(super) key: OwnedKey,
    pub(super) number: u64,
    pub(super) row: RowId,
    pub(super) acquired_ms: u64,
    /// Locked before a schedule, and never during a request, which can run the user's warning callback.
    pub(super) state: Lock<ClaimState>,
}

pub(super) struct ClaimState {
    /// `None` after the release.
    pub(super) stored: Option<StoredLease>,
    pub(super) due_ms: u64,
    /// Selects its group in the schedule.
    pub(super) loop_id: u64,
    /// `None` until renewal is started, and after the release.
    pub(super) schedule: Option<Arc<Schedule>>,
}

impl Claim {
    /// Puts it back into its schedule, unless it has been released.
    pub(super) fn reschedule(self: &Arc<Self>) {
        let state = self.state.lock();
        if let Some(schedule) = &state.schedule {
            schedule.groups.lock().of(state.loop_id).claims.insert((state.due_ms, self.number), Arc::clone(self));
        }
    }
}

#[derive(Default)]
pub(super) struct Schedule {
    pub(super) groups: Lock<Groups<Arc<Claim>>>,
    pub(super) is_for_one_lease: bool,
    pub(super) releases: Arc<Releases>,
}

impl Schedule {
    pub(super) fn for_one_lease() -> Arc<Schedule> {
        Arc::new(Schedule { is_for_one_lease: true, ..Schedule::default() })
    }

    /// Adds a lease, unless it is scheduled already. Returns whether the caller has to start a renewer for its event loop.
    pub(super) fn add(self: &Arc<Self>, claim: &Arc<Claim>, loop_id: u64, steady_ms: u64) -> bool {
        let mut own = claim.state.lock();
        if own.schedule.is_some() {
            return false;
        }
        own.schedule = Some(Arc::clone(self));
        own.loop_id = loop_id;
        let mut groups = self.groups.lock();
        let group = groups.of(loop_id);
        group.has_new_lease = true;
        group.lingers = loop_id == LASTING_LOOP && !self.is_for_one_lease;
        group.claims.insert((own.due_ms, claim.number), Arc::clone(claim));
        let (is_running, is_early) = (group.waker.is_some(), own.due_ms < group.wakes_ms);
        if !is_running {
            group.waker = Some(Waker::noop().clone());
            group.timer_ms = steady_ms;
            group.in_flight = 0;
        }
        drop((groups, own));
        if is_early {
            self.wake();
        }
        !is_running
    }

    pub(super) fn remove(&self, loop_id: u64, due_ms: u64, number: u64) {
        self.groups.lock().of(loop_id).claims.remove(&(due_ms, number));
        self.wake_ending();
    }

    pub(super) fn forget_release(&self, number: u64) {
        self.releases.remove(number);
        self.wake_ending();
    }

    /// Keeps a release from being resent if the late result of a request makes it unnecessary.
    pub(super) fn forget_when_freed(self: &Arc<Self>, number: u64, request: &mut StoreRequest) {
        let schedule = Arc::clone(self);
        request.notify_when_freed(Box::new(move || schedule.forget_release(number)));
    }

    /// Wakes the renewers that may have nothing left to do, so that they end before their request or event loop does.
    fn wake_ending(&self) {
        let wakers: Vec<_> = self.groups.lock().ending_wakers().cloned().collect();
        for waker in wakers {
            waker.wake();
        }
    }

    pub(super) fn is_running(&self) -> bool {
        self.groups.lock().wakers().next().is_some()
    }

    /// Like `is_running`, but a renewer whose event loop has stopped does not count.
    pub(super) fn has_working_renewer(&self, steady_ms: u64) -> bool {
        self.groups.lock().has_working_renewer(steady_ms)
    }

    pub(super) fn wake(&self) {
        let wakers: Vec<_> = self.groups.lock().wakers().cloned().collect();
        for waker in wakers {
            waker.wake();
        }
    }
}

#[cfg(feature = "std")]
impl crate::sync::Sleepers for Schedule {
    fn wake_until(&self, _: u64) {
        self.wake();
    }
}
