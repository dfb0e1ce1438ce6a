//! One call, as its request, the queue and a round share it.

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
    /// Whether it is in the queue, and not in a round.
    pub(super) is_queued: bool,
    /// Whether its caller has stopped waiting.
    pub(super) has_left: bool,
    /// Whether its request is gone, so that nobody would start its next round.
    pub(super) is_dropped: bool,
    /// Whether its key has lost a swap to another process since it began.
    pub(super) has_lost_swap: bool,
}

impl SwapCall {
    pub(super) fn new(query: Query<()>, backend: SwapBackend, times: Times) -> Arc<SwapCall> {
        Arc::new(SwapCall { query, backend, times, progress: Lock::default() })
    }

    /// Returns whether it must not be sent any more. A refund, a charge or a reset outlives its caller.
    pub(super) fn is_obsolete(&self, now_ms: u64) -> bool {
        let progress = self.progress.lock();
        now_ms >= self.times.send_until_ms || progress.is_dropped || (progress.has_left && self.is_only_for_caller())
    }

    fn is_only_for_caller(&self) -> bool {
        matches!(self.query.operation(), Operation::Decide { .. } | Operation::Remaining(()))
    }

    /// Returns the failure of a call that ends without a reply, if other processes are the reason.
    pub(super) fn contention(&self) -> Option<Failure> {
        let has_lost_swap = self.progress.lock().has_lost_swap;
        has_lost_swap.then(|| Failure::Contended("other processes kept changing the key".into()))
    }

    /// Ends a call that has changed nothing.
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

/// Wakers that are called later, when no lock is held.
#[derive(Default)]
pub(super) struct Woken(Vec<Waker>);

impl Woken {
    pub(super) fn wake(self) {
        for waker in self.0 {
            waker.wake();
        }
    }
}
