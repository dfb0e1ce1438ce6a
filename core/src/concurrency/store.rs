//! The store of a concurrency limit as one process sees it: what it can do, its IDs, and its time.

use super::grants::{Grants, StoredLease, hashed_id};
use crate::clock::Clock;
use crate::driver::{LeaseAction, LeaseId, Query, Supervisor, Transport};
use crate::hash::Seed;
use crate::key::KeyRef;
use crate::operation::Operation;
use crate::queue::late_timers::bounded_timer_ms;
use alloc::sync::Arc;
use core::sync::atomic::{AtomicUsize, Ordering};

pub(super) struct Store {
    /// The limiter that counts the leases. Its own limit is never reached.
    pub(super) wide: Arc<Supervisor>,
    pub(super) lease_ms: u64,
    pub(super) grants: Grants,
    /// The ID of the process that has opened it.
    pub(super) process: u32,
    process_id: fn() -> u32,
    secret: Seed,
}

impl Store {
    pub(super) fn new(wide: &Arc<Supervisor>, lease_ms: u64, process_id: fn() -> u32) -> Store {
        Store {
            wide: Arc::clone(wide),
            lease_ms,
            grants: Grants::of(wide.profile),
            process: process_id(),
            process_id,
            secret: Seed::default(),
        }
    }

    /// Returns whether this is the child of a fork. Another thread may have held a lock during the fork, so the child
    /// leaks what it has inherited instead of dropping it.
    pub(super) fn is_inherited(&self) -> bool {
        self.process != (self.process_id)()
    }

    pub(super) fn is_in_memory(&self) -> bool {
        self.wide.profile.transport == Transport::Memory
    }

    pub(super) fn deadline_ms(&self) -> u64 {
        self.wide.settings().deadline_ms
    }

    /// Returns the state of a lease that the store has not heard of.
    pub(super) fn new_stored_lease(&self) -> StoredLease {
        match self.grants {
            Grants::WithIds => StoredLease::WithId { id: self.random_id(), was_granted: false, unanswered_puts: 0 },
            Grants::None | Grants::Anonymous => StoredLease::Anonymous(None),
        }
    }

    /// Returns the request that frees what the store may have, or `None` if it has nothing.
    pub(super) fn release_query<'a>(&self, key: KeyRef<'a>, stored: StoredLease) -> Option<Query<KeyRef<'a>>> {
        match stored {
            StoredLease::WithId { id, unanswered_puts: 1.., .. } => {
                Some(Query::Lease { key, id, action: LeaseAction::Bury })
            }
            StoredLease::WithId { id, was_granted: true, .. } => {
                Some(Query::Lease { key, id, action: LeaseAction::Drop })
            }
            StoredLease::Anonymous(Some(decision)) => Some(Query::Apply(Operation::Refund { key, decision })),
            StoredLease::WithId { .. } | StoredLease::Anonymous(None) => None,
        }
    }

    /// The children of a fork inherit the secret and the counter. They differ in their process ID, or else in the time.
    fn random_id(&self) -> LeaseId {
        static COUNTER: AtomicUsize = AtomicUsize::new(0);
        let count = COUNTER.fetch_add(1, Ordering::Relaxed) as u64;
        let [first, second] = [1, 2].map(|word| self.secret.hash(&[word, word]));
        let words = [first, second, count, self.process.into(), self.steady_ms()];
        hashed_id(&[words.map(u64::to_le_bytes).as_flattened()])
    }
}

/// Time, and all the rules for a test clock.
///
/// Timeouts, renewals and reservations follow a test clock. Pauses and resends use the steady clock, because other
/// processes and the network do not follow it. Advancing a test clock frees no held lease.
impl Store {
    fn test_clock(&self) -> Option<&Clock> {
        self.wide.settings().clock.as_ref()
    }

    /// Returns the time of timeouts, renewals and reservations.
    pub(super) fn now_ms(&self) -> u64 {
        self.test_clock().map_or_else(|| self.steady_ms(), Clock::now_ms)
    }

    pub(super) fn steady_ms(&self) -> u64 {
        self.wide.steady_ms()
    }

    /// Returns how long to sleep until [`now_ms`](Store::now_ms) has advanced by `wait_ms`, or `None` if the clock wakes
    /// the caller. A long sleep ends early, in case the machine is suspended.
    pub(super) fn timer_ms(&self, wait_ms: u64) -> Option<u64> {
        self.test_clock().map_or(Some(bounded_timer_ms(wait_ms)), |clock| clock.timer_ms(wait_ms))
    }

    #[cfg(feature = "std")]
    pub(super) fn wake_on_clock_steps<T: crate::sync::Sleepers + 'static>(&self, sleepers: &Arc<T>) {
        if let Some(clock) = self.test_clock() {
            clock.add_sleepers(sleepers);
        }
    }

    /// Without threads, the binding wakes the calls.
    #[cfg(not(feature = "std"))]
    pub(super) fn wake_on_clock_steps<T>(&self, _: &Arc<T>) {}

    /// A test clock can jump past a lease's end before its renewal has run. The ledger still has that lease.
    pub(super) fn can_outrun_renewals(&self) -> bool {
        self.test_clock().is_some()
    }

    /// Returns whether the caller or the store has stalled for a whole lease, so that someone else may have the place.
    pub(super) fn has_expired(&self, sent_ms: u64, now_ms: u64) -> bool {
        now_ms >= sent_ms + self.lease_ms && self.test_clock().is_none()
    }

    /// Returns whether a call should ever pause for the sake of other processes.
    pub(super) fn has_real_peers(&self) -> bool {
        !self.is_in_memory() && self.test_clock().is_none()
    }

    /// Returns whether a background task of the store can resend releases. A test clock is user code, which must not run
    /// on the store's threads.
    pub(super) fn has_timers(&self) -> bool {
        self.wide.profile.transport.has_connections() && self.test_clock().is_none()
    }
}

/// Returns the shorter of two sleeps, where `None` has no end.
pub(super) fn sooner(one_ms: Option<u64>, other_ms: Option<u64>) -> Option<u64> {
    one_ms.into_iter().chain(other_ms).min()
}
