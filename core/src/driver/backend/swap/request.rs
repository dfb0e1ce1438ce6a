//! A call's side of the queue: it waits for its result, and runs the round if it is its key's turn.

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
    member: Arc<SwapCall>,
    /// The round that this call runs, for itself and for others.
    round: Option<Task<()>>,
}

impl SwapRequest {
    pub(super) fn new(key: Arc<str>, member: Arc<SwapCall>) -> SwapRequest {
        member.backend.queue.add(&key, &member);
        SwapRequest { key, member, round: None }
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
            let backend = &self.member.backend;
            match backend.queue.next(&self.key, &self.member, waker) {
                SwapStep::Done(result) => return Step::Done(result),
                SwapStep::Wait(wait_ms) => return Step::Sleep(Some(wait_ms)),
                SwapStep::Run { slot, calls } => {
                    self.round = Some(Box::pin(Round::new(backend.clone(), Arc::clone(&self.key), slot, calls).run()));
                }
            }
        }
    }

    fn contention(&self) -> Option<Failure> {
        self.member.contention()
    }

    fn leave(&mut self) {
        self.member.backend.queue.leave(&self.key, &self.member);
    }
}

impl Drop for SwapRequest {
    fn drop(&mut self) {
        let mut progress = self.member.progress.lock();
        progress.is_dropped = true;
        let is_queued = progress.is_queued;
        drop(progress);
        if is_queued {
            self.member.backend.queue.remove(&self.key, &self.member);
        }
    }
}
