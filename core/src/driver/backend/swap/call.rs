//! The shared state of one call to a swap store.
//!
//! The call's request shares this state with the queue, and with the *round* that loads and swaps for a batch of calls.

use super::SwapBackend;
use crate::driver::backend::Times;
use crate::driver::backend::key_rows::BatchedCall;
use crate::driver::error::Failure;
use crate::driver::query::Query;
use crate::operation::{Operation, Reply};
use crate::records::Records;
use crate::sync::Lock;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::task::Waker;

pub(super) struct SwapCall {
    query: Query<()>,
    pub(super) backend: SwapBackend,
    pub(super) times: Times,
    pub(super) progress: Lock<Progress>,
}

#[derive(Default)]
pub(super) struct Progress {
    pub(super) result: Option<Result<Reply, Failure>>,
    pub(super) waker: Option<Waker>,
    /// Whether the call is in the queue. A call that is in a round or has its result is not.
    pub(super) is_queued: bool,
    /// Whether the caller has stopped waiting.
    pub(super) has_left: bool,
    /// Whether the call's request has been dropped, and therefore cannot start a round.
    pub(super) is_dropped: bool,
    /// Whether a swap of the key has failed since the call began, because another process had changed the value.
    pub(super) has_lost_swap: bool,
}

impl SwapCall {
    pub(super) fn is_lease(&self) -> bool {
        matches!(self.query, Query::Lease { .. })
    }

    pub(super) fn new(query: Query<()>, backend: SwapBackend, times: Times) -> Arc<SwapCall> {
        Arc::new(SwapCall { query, backend, times, progress: Lock::default() })
    }

    /// Returns whether the call must no longer be sent. A check or a read is obsolete once its caller has stopped waiting,
    /// but other calls, such as a refund, a charge or a reset, are still sent.
    pub(super) fn is_obsolete(&self, now_ms: u64) -> bool {
        let progress = self.progress.lock();
        now_ms >= self.times.send_until_ms || progress.is_dropped || (progress.has_left && self.is_only_for_caller())
    }

    fn is_only_for_caller(&self) -> bool {
        matches!(self.query.operation(), Operation::Decide { .. } | Operation::Remaining(()))
    }

    /// Returns [`Failure::Contended`] if other processes have delayed the call by changing its key.
    pub(super) fn contention(&self) -> Option<Failure> {
        let has_lost_swap = self.progress.lock().has_lost_swap;
        if has_lost_swap { Some(Failure::Contended("other processes kept changing the key".into())) } else { None }
    }

    /// Fails a call that has written nothing to the store.
    pub(super) fn end_unsent(&self, woken: &mut Woken) {
        self.end(Err(self.contention().unwrap_or_else(Failure::not_sent)), woken);
    }

    pub(super) fn end(&self, result: Result<Reply, Failure>, woken: &mut Woken) {
        let mut progress = self.progress.lock();
        progress.result = Some(result);
        progress.is_queued = false;
        woken.0.extend(progress.waker.take());
    }

    pub(super) fn wake(&self, woken: &mut Woken) {
        woken.0.extend(self.progress.lock().waker.take());
    }
}

impl BatchedCall for Arc<SwapCall> {
    fn query(&self) -> Query<()> {
        self.query
    }

    fn records(&self) -> &Records {
        &self.backend.records
    }

    fn at_ms(&self) -> Option<u64> {
        self.times.at_ms
    }
}

/// Wakers that are collected under the queue's lock, and called after the lock is released.
#[derive(Default)]
pub(super) struct Woken(Vec<Waker>);

impl Woken {
    pub(super) fn wake(self) {
        for waker in self.0 {
            waker.wake();
        }
    }
}
