//! Freeing a grant: the first try, and the queue entry that outlives it if the store does not confirm.

use super::grants::StoredLease;
use super::groups::LASTING_LOOP;
use super::release_queue::{Delivery, UnconfirmedRelease};
use super::release_request::{AwaitedRelease, ReleaseRequest};
use super::resend::{Resender, send_round};
use super::schedule::Schedule;
use super::store::Store;
use crate::driver::{Call, StoreRequest};
use crate::key::{KeyRef, OwnedKey};
use crate::sync::{AtomicU64, Ordering};
use alloc::sync::Arc;

/// A paused store executes an unanswered put when it resumes, however late. Its release outlasts a pause this long.
const LONG_FREEZE_MS: u64 = 600_000;
/// How many releases one reply causes to be resent, where nothing has a timer for that.
const PER_REPLY: usize = 32;

pub(super) struct Releaser {
    store: Arc<Store>,
    /// The pool's schedule.
    schedule: Arc<Schedule>,
    next_number: AtomicU64,
}

impl Releaser {
    pub(super) fn new(store: &Arc<Store>, schedule: &Arc<Schedule>) -> Releaser {
        Releaser { store: Arc::clone(store), schedule: Arc::clone(schedule), next_number: AtomicU64::new(0) }
    }

    /// Starts freeing a grant. Dropping the call does not cancel that.
    ///
    /// `schedule` and `loop_id` are those of the lease, if there was one.
    pub(super) fn release(
        &self,
        key: KeyRef<'_>,
        stored: StoredLease,
        schedule: Option<&Arc<Schedule>>,
        loop_id: u64,
    ) -> Call<()> {
        // A store with timers retries releases in a background task, which reads only the pool's schedule.
        // With any other store, the lease's renewer retries them.
        let schedule = match schedule {
            Some(schedule) if !self.store.has_timers() => schedule,
            _ => &self.schedule,
        };
        let state = Delivery::InFlight { until_ms: self.store.steady_ms() + self.store.deadline_ms() };
        let Some(release) = self.queue_release(key, stored, schedule, loop_id, state) else { return Call::done(()) };
        let call = AwaitedRelease(ReleaseRequest::send(&self.store, schedule, release));
        if self.store.wide.is_remote() {
            return Call::running(call);
        }
        // It has its result already.
        Call::started(call)
    }

    /// Frees a grant that has not become a lease.
    pub(super) fn discard(&self, key: KeyRef<'_>, stored: StoredLease) {
        drop(self.release(key, stored, None, LASTING_LOOP));
    }

    /// Frees what a failed attempt may have taken. It is not sent yet, because a blocking client would make the caller
    /// wait for the failed store again.
    pub(super) fn release_later(&self, key: KeyRef<'_>, stored: StoredLease, put: &mut StoreRequest) {
        let state = Delivery::Due { since_ms: self.store.steady_ms() };
        if let Some(release) = self.queue_release(key, stored, &self.schedule, LASTING_LOOP, state) {
            self.schedule.forget_when_freed(release.number, put);
        }
    }

    /// Resends releases after a reply of the store, if neither the store nor a renewer has a timer for them.
    pub(super) fn resend_without_timer(&self) {
        if self.store.has_timers() || self.schedule.releases.is_empty() {
            return;
        }
        if self.schedule.has_working_renewer(self.store.steady_ms()) {
            return;
        }
        for sent in send_round(&self.store, &self.schedule, PER_REPLY, PER_REPLY) {
            drop(AwaitedRelease(Some(sent)));
        }
    }

    /// Returns `None` if the store has nothing to free.
    fn queue_release(
        &self,
        key: KeyRef<'_>,
        stored: StoredLease,
        schedule: &Arc<Schedule>,
        loop_id: u64,
        state: Delivery,
    ) -> Option<UnconfirmedRelease> {
        self.store.release_query(key, stored)?;
        // A worker's request cannot last that long.
        let outlasts_pause = stored.has_unanswered_put() && !schedule.is_for_one_lease;
        let resend_ms = if outlasts_pause { self.store.lease_ms.max(LONG_FREEZE_MS) } else { self.store.lease_ms };
        let ends_ms = self.store.steady_ms() + resend_ms;
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        let release = UnconfirmedRelease { number, key: OwnedKey::new(key), stored, loop_id, ends_ms };
        // A store on this machine replies at once, and has no IDs.
        if !self.store.wide.is_remote() {
            return Some(release);
        }
        let needs_timer = schedule.releases.add(release.clone(), state, self.store.steady_ms());
        if needs_timer && self.store.has_timers() {
            Resender::spawn(&self.store, &self.schedule);
        } else if needs_timer {
            schedule.wake();
        }
        Some(release)
    }
}
