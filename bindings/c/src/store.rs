//! A limiter in any store, with the caller's callbacks. Its calls block the thread.

use crate::clock::given_time;
use crate::failure::Failure;
use crate::increment::{Increment, with_job};
use crate::warning::{WarningCallback, reported};
use ratelimit_any::{CallError, Handle, uncancellable_if};
use ratelimit_core::driver::{Call, Operation, Parker, Reply, Step};
use ratelimit_core::{KeyRef, Limiter};
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

pub(crate) struct Store {
    pub(crate) handle: Handle,
    pub(crate) callbacks: HostCallbacks,
    /// Whether the counters are neither in memory nor in a file.
    pub(crate) is_remote: bool,
}

/// The caller's callbacks that a call can need.
#[derive(Clone, Copy)]
pub(crate) struct HostCallbacks {
    pub(crate) increment: Increment,
    pub(crate) on_warning: WarningCallback,
}

impl Store {
    pub(crate) fn new(handle: Handle, callbacks: HostCallbacks) -> Store {
        Store { is_remote: handle.capabilities().max_identities().is_none(), handle, callbacks }
    }

    /// Returns the limiter if it has no store. Others cannot be saved or restored.
    pub(crate) fn in_memory(&self) -> Result<&Limiter, Failure> {
        self.handle.memory().ok_or(Failure::NotInMemory)
    }

    /// Runs an operation. `now_ms` is a time or RATELIMIT_NOW.
    pub(crate) fn run(&self, operation: Operation<KeyRef<'_>>, now_ms: u64) -> Result<Reply, Failure> {
        self.block(|handle| handle.start(operation, given_time(now_ms)))
    }

    /// Starts a call on this limiter and blocks for its result.
    pub(crate) fn block<T: 'static>(
        &self,
        begin: impl FnOnce(&Handle) -> Call<Result<T, CallError>>,
    ) -> Result<T, Failure> {
        uncancellable_if(self.is_remote, || self.callbacks.block(|| begin(&self.handle)))
    }
}

impl HostCallbacks {
    pub(crate) const NONE: HostCallbacks =
        HostCallbacks { increment: Increment::NONE, on_warning: WarningCallback::NONE };

    /// Starts a call and blocks for its result. Warnings are delivered after each step, because a wait can be long.
    #[inline(never)]
    pub(crate) fn block<T: 'static>(&self, begin: impl FnOnce() -> Call<Result<T, CallError>>) -> Result<T, Failure> {
        let (step, mut call) = reported(self.on_warning, || {
            let mut call = begin();
            (call.poll(Waker::noop()), call)
        });
        if let Step::Done(result) = step {
            return Ok(result?);
        }
        let (parker, waker) = Parker::with_waker();
        loop {
            match reported(self.on_warning, || with_job(|| call.poll(&waker))) {
                (Step::Done(result), _) => return Ok(result?),
                (_, Some(job)) => job.run(self.increment),
                (Step::Sleep(wait_ms), None) => parker.park(wait_ms.map_or(Duration::MAX, Duration::from_millis)),
            }
        }
    }
}

impl From<Limiter> for Store {
    fn from(limiter: Limiter) -> Store {
        Store { handle: Arc::new(limiter).into(), callbacks: HostCallbacks::NONE, is_remote: false }
    }
}
