//! The request that the driver polls for one call to a swap store.
//!
//! No worker drains the queue. Each request waits for its result, and the queue may choose it to run the key's next
//! *round*: one load and at most one swap for all queued calls of the key.

use super::call::SwapCall;
use super::queue::SwapStep;
use super::round::Round;
use crate::driver::backend::{QueuedRequest, Task};
use crate::driver::call::{Step, Work};
use crate::driver::error::Failure;
use crate::operation::Reply;
use alloc::boxed::Box;
use alloc::sync::Arc;
use core::task::Waker;

pub(super) struct SwapRequest {
    key: Arc<str>,
    call: Arc<SwapCall>,
    /// The round that this call runs, for itself and for others.
    round: Option<Task<()>>,
}

impl SwapRequest {
    pub(super) fn new(key: Arc<str>, call: Arc<SwapCall>) -> SwapRequest {
        call.backend.queue.add(&key, &call);
        SwapRequest { key, call, round: None }
    }
}

impl QueuedRequest for SwapRequest {
    fn poll(&mut self, waker: &Waker) -> Step<Result<Reply, Failure>> {
        loop {
            if let Some(round) = &mut self.round {
                if Work::poll(round, waker).is_err() {
                    return Step::Sleep(None);
                }
                self.round = None;
            }
            let backend = &self.call.backend;
            match backend.queue.next(&self.key, &self.call, waker) {
                SwapStep::Done(result) => return Step::Done(result),
                SwapStep::Wait(wait_ms) => return Step::Sleep(Some(wait_ms)),
                SwapStep::Run { slot, calls } => {
                    self.round = Some(Box::pin(Round::new(backend.clone(), Arc::clone(&self.key), slot, calls).run()));
                }
            }
        }
    }

    fn contention(&self) -> Option<Failure> {
        self.call.contention()
    }

    fn leave(&mut self) {
        self.call.backend.queue.leave(&self.key, &self.call);
    }
}

impl Drop for SwapRequest {
    fn drop(&mut self) {
        let mut progress = self.call.progress.lock();
        progress.is_dropped = true;
        let is_queued = progress.is_queued;
        drop(progress);
        if is_queued {
            self.call.backend.queue.remove(&self.key, &self.call);
        }
    }
}
