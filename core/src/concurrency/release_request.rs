//! One try of a release. Its result removes the release from the queue, or makes it due again.

use super::release_queue::{Delivery, UnconfirmedRelease};
use super::schedule::Schedule;
use super::store::Store;
use crate::driver::{Call, Failure, Sleep, StoreRequest, Work};
use crate::key::{AsKey, KeyRef};
use alloc::boxed::Box;
use alloc::sync::Arc;
use core::future::pending;
use core::mem;
use core::task::Waker;

/// How long a background task waits for the reply to a release.
const READ_MS: u64 = 10_000;

pub(super) struct ReleaseRequest {
    store: Arc<Store>,
    schedule: Arc<Schedule>,
    release: UnconfirmedRelease,
    request: StoreRequest,
}

impl ReleaseRequest {
    pub(super) fn send(
        store: &Arc<Store>,
        schedule: &Arc<Schedule>,
        release: UnconfirmedRelease,
    ) -> Option<ReleaseRequest> {
        let query = store.release_query(release.key.as_key(), release.stored)?;
        let request = store.wide.release_in_store(query);
        Some(ReleaseRequest { store: Arc::clone(store), schedule: Arc::clone(schedule), release, request })
    }

    pub(super) fn resend(store: &Arc<Store>, schedule: &Arc<Schedule>, number: u64) -> Option<ReleaseRequest> {
        let release = schedule.releases.take(number, store.steady_ms(), store.deadline_ms())?;
        ReleaseRequest::send(store, schedule, release)
    }

    pub(super) fn key(&self) -> KeyRef<'_> {
        self.release.key.as_key()
    }

    pub(super) fn is_tombstone(&self) -> bool {
        self.release.stored.is_tombstone()
    }

    pub(super) fn was_sent(&self) -> bool {
        self.request.was_sent
    }

    /// Returns whether the release is tried again if this try fails.
    fn can_repeat(&self) -> bool {
        self.release.stored.can_repeat_release() || !self.was_sent()
    }

    /// Returns the failure, if there is one. It runs no user code.
    pub(super) fn poll(&mut self, waker: &Waker) -> Result<Option<Failure>, Sleep> {
        let failure = self.request.poll(waker)?.err();
        if failure.is_some() && self.can_repeat() {
            let since_ms = self.store.steady_ms();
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
pub(super) struct AwaitedRelease(pub(super) Option<ReleaseRequest>);

impl Work<()> for AwaitedRelease {
    fn poll(&mut self, waker: &Waker) -> Result<(), Sleep> {
        let Some(sent) = self.0.as_mut().filter(|sent| !sent.store.is_inherited()) else { return Ok(()) };
        if let Some(failure) = sent.poll(waker)? {
            let effect = if sent.can_repeat() { "releases are delayed" } else { "releases may be lost" };
            sent.store.wide.report_failed_release(sent.release.key.as_key(), &failure, effect);
        }
        self.0 = None;
        Ok(())
    }
}

impl Drop for AwaitedRelease {
    fn drop(&mut self) {
        let Some(mut sent) = self.0.take() else { return };
        if sent.store.is_inherited() {
            mem::forget(sent);
        } else if sent.was_sent() {
            let wide = Arc::clone(&sent.store.wide);
            // It has no timer. If no reply comes, the release is due again after its deadline.
            let reader = Call::running(sent).finish(|_| pending::<()>());
            wide.backend().executor().spawn(Box::pin(reader), READ_MS.max(wide.settings().deadline_ms));
        } else {
            let _ = sent.poll(Waker::noop());
        }
    }
}

impl Work<()> for ReleaseRequest {
    fn poll(&mut self, waker: &Waker) -> Result<(), Sleep> {
        ReleaseRequest::poll(self, waker).map(drop)
    }
}
