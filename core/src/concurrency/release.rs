//! Freeing a grant: the first try, and the queue entry that outlives it if the store does not confirm.

use super::Places;
use super::grants::Receipt;
use super::renewal::Schedule;
use super::resend::{Delivery, Resender, Unconfirmed, send_round};
use crate::driver::{Call, Failure, Step, StoreRequest, Work};
use crate::key::{AsKey, KeyRef, OwnedKey};
use alloc::boxed::Box;
use alloc::sync::Arc;
use core::future::pending;
use core::mem;
use core::task::Waker;

/// How long a background task waits for the reply to a release.
const READ_MS: u64 = 10_000;
/// A paused store executes an unanswered put when it resumes, however late. Its release outlasts a pause this long.
const LONG_FREEZE_MS: u64 = 600_000;
/// How many releases one reply causes to be resent, where nothing has a timer for that.
const PER_REPLY: usize = 32;

impl Places {
    /// Starts freeing a grant. Dropping the call does not cancel that. `schedule` is that of the lease, if there was one.
    pub(super) fn release(
        self: &Arc<Self>,
        key: KeyRef<'_>,
        receipt: Receipt,
        schedule: Option<&Arc<Schedule>>,
    ) -> Call<()> {
        let schedule = schedule.filter(|_| !self.has_store_timers()).unwrap_or(&self.schedule);
        let state = Delivery::InFlight { until_ms: self.steady_ms() + self.wide.settings().deadline_ms };
        let Some(release) = self.queue_release(key, receipt, schedule, state) else { return Call::done(()) };
        let mut call = AwaitedRelease(Try::send(self, schedule, release));
        if self.wide.is_remote() {
            return Call::running(call);
        }
        // It has its result already.
        call.poll(Waker::noop()).map_or_else(|_| Call::running(call), Call::done)
    }

    /// Frees a grant that has not become a lease.
    pub(super) fn discard(self: &Arc<Self>, key: KeyRef<'_>, receipt: Receipt) {
        drop(self.release(key, receipt, None));
    }

    /// Frees what a failed attempt may have taken. It is not sent yet, because a blocking client would make the caller
    /// wait for the failed store again.
    pub(super) fn release_later(self: &Arc<Self>, key: KeyRef<'_>, receipt: Receipt, put: &mut StoreRequest) {
        let state = Delivery::Due { since_ms: self.steady_ms() };
        if let Some(release) = self.queue_release(key, receipt, &self.schedule, state) {
            self.schedule.forget_when_freed(release.number, put);
        }
    }

    /// Resends releases after a reply of the store, if neither the store nor a renewer has a timer for them.
    pub(super) fn resend_without_timer(self: &Arc<Self>) {
        if self.has_store_timers() || self.schedule.releases.is_empty() || self.schedule.is_running() {
            return;
        }
        for sent in send_round(self, &self.schedule, PER_REPLY, PER_REPLY) {
            drop(AwaitedRelease(Some(sent)));
        }
    }

    /// Returns `None` if the store has nothing to free.
    fn queue_release(
        self: &Arc<Self>,
        key: KeyRef<'_>,
        receipt: Receipt,
        schedule: &Arc<Schedule>,
        state: Delivery,
    ) -> Option<Unconfirmed> {
        self.release_query(key, receipt)?;
        // A worker's request cannot last that long.
        let outlasts_pause = receipt.has_unanswered_put() && !schedule.is_for_one_lease;
        let resend_ms = if outlasts_pause { self.lease_ms.max(LONG_FREEZE_MS) } else { self.lease_ms };
        let ends_ms = self.steady_ms() + resend_ms;
        let release = Unconfirmed { number: self.ledger.next_arrival(), key: OwnedKey::new(key), receipt, ends_ms };
        // A store on this machine replies at once, and has no IDs.
        if !self.wide.is_remote() {
            return Some(release);
        }
        let needs_timer = schedule.releases.add(release.clone(), state, self.steady_ms());
        if needs_timer && self.has_store_timers() {
            Resender::spawn(self);
        } else if needs_timer {
            schedule.wake();
        }
        Some(release)
    }
}

impl Schedule {
    fn forget_release(&self, number: u64) {
        self.releases.remove(number);
        self.wake_if_for_one_lease();
    }

    /// Keeps a release from being resent if the late result of a request makes it unnecessary.
    fn forget_when_freed(self: &Arc<Self>, number: u64, request: &mut StoreRequest) {
        let schedule = Arc::clone(self);
        request.notify_when_freed(Box::new(move || schedule.forget_release(number)));
    }
}

/// One try of a release.
pub(super) struct Try {
    places: Arc<Places>,
    schedule: Arc<Schedule>,
    release: Unconfirmed,
    request: StoreRequest,
}

impl Try {
    fn send(places: &Arc<Places>, schedule: &Arc<Schedule>, release: Unconfirmed) -> Option<Try> {
        let query = places.release_query(release.key.as_key(), release.receipt)?;
        let request = places.wide.release_in_store(query);
        Some(Try { places: Arc::clone(places), schedule: Arc::clone(schedule), release, request })
    }

    pub(super) fn resend(places: &Arc<Places>, schedule: &Arc<Schedule>, number: u64) -> Option<Try> {
        let release = schedule.releases.take(number, places.steady_ms(), places.wide.settings().deadline_ms)?;
        Try::send(places, schedule, release)
    }

    pub(super) fn key(&self) -> KeyRef<'_> {
        self.release.key.as_key()
    }

    pub(super) fn is_tombstone(&self) -> bool {
        self.release.receipt.is_tombstone()
    }

    pub(super) fn was_sent(&self) -> bool {
        self.request.was_sent
    }

    /// Returns whether the release is tried again if this try fails.
    fn can_repeat(&self) -> bool {
        self.release.receipt.can_repeat_release() || !self.was_sent()
    }

    /// Returns the failure, if there is one. It runs no user code.
    pub(super) fn poll<T>(&mut self, waker: &Waker) -> Result<Option<Failure>, Step<T>> {
        let failure = self.request.poll(waker)?.err();
        if failure.is_some() && self.can_repeat() {
            let since_ms = self.places.steady_ms();
            let state = if self.was_sent() { Delivery::Due { since_ms } } else { Delivery::Postponed { since_ms } };
            self.schedule.releases.retry(self.release.number, state);
            self.schedule.forget_when_freed(self.release.number, &mut self.request);
        } else {
            self.schedule.forget_release(self.release.number);
        }
        Ok(failure)
    }
}

/// A try that a caller may wait for. Without the caller, a background task reads the reply.
struct AwaitedRelease(Option<Try>);

impl Work<()> for AwaitedRelease {
    fn poll(&mut self, waker: &Waker) -> Result<(), Step<()>> {
        let Some(sent) = self.0.as_mut().filter(|sent| !sent.places.is_inherited()) else { return Ok(()) };
        if let Some(failure) = sent.poll(waker)? {
            let effect = if sent.can_repeat() { "releases are delayed" } else { "releases may be lost" };
            sent.places.wide.report_failed_release(sent.release.key.as_key(), &failure, effect);
        }
        self.0 = None;
        Ok(())
    }
}

impl Drop for AwaitedRelease {
    fn drop(&mut self) {
        let Some(mut sent) = self.0.take() else { return };
        if sent.places.is_inherited() {
            mem::forget(sent);
        } else if sent.was_sent() {
            let wide = Arc::clone(&sent.places.wide);
            // It has no timer. If no reply comes, the release is due again after its deadline.
            let reader = Call::running(sent).finish(|_| pending::<()>());
            wide.backend().executor().spawn(Box::pin(reader), READ_MS.max(wide.settings().deadline_ms));
        } else {
            let _ = sent.poll::<()>(Waker::noop());
        }
    }
}

impl Work<()> for Try {
    fn poll(&mut self, waker: &Waker) -> Result<(), Step<()>> {
        Try::poll(self, waker).map(drop)
    }
}
