//! Asynchronous calls, which block none of the caller's threads. One thread polls them all, so they complete in order.

use crate::callbacks::{COMPLETIONS, WARNINGS};
use crate::failure::Failure;
use crate::increment::with_job;
use crate::limiter::{pending_waits, ratelimit_limiter};
use crate::memory::OutPtr;
use crate::pending_waits::{PendingWaits, WaitGuard};
use crate::store::HostCallbacks;
use crate::sync::lock;
use crate::warning::{collected, reported};
use ratelimit_any::{CallError, PerProcess, RuntimeThread, run_blocking, uncancellable};
use ratelimit_core::WaitError;
use ratelimit_core::driver::{self, Call, Step};
use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Wake, Waker};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::timeout;

/// How many threads can run config.increment for asynchronous calls.
const COUNTING_THREADS: usize = 16;

/// Not the runtime of the stores: a poll can block, for the lock of a file store or in the caller's clock.
static RUNTIME: RuntimeThread = RuntimeThread::new("ratelimit-wait", |builder| {
    builder.enable_time().max_blocking_threads(COUNTING_THREADS).thread_name("ratelimit-count")
});
/// The child of a fork has none of its parent's waits.
static STARTED: PerProcess<Started> = PerProcess::new();
/// A forked child continues the sequence, so a parent's ticket cancels nothing there.
static NEXT_TICKET: AtomicU64 = AtomicU64::new(1);

type PendingCall<T> = Call<Result<T, CallError>>;
type WaitResult<T> = Result<T, Failure>;

#[derive(Default)]
struct Started {
    by_ticket: Mutex<HashMap<u64, Arc<dyn Cancel>>>,
}

struct Wait<T> {
    /// Taken by completion or by `cancel`, whichever comes first.
    call: Mutex<Option<PendingCall<T>>>,
    woken: Notify,
}

/// A type-erased wait. `cancel` drops the call unless it has completed, and returns whether it did. After `true`, the
/// completion callback never runs.
trait Cancel: Send + Sync {
    fn cancel(&self) -> bool;
}

/// Starts a call. If it completes immediately, `now` gets the result and `ticket` receives 0. Otherwise the call
/// continues as in [`start`], and `later` gets the result.
///
/// # Safety
/// As for [`pending_waits`], for each limiter.
pub(crate) unsafe fn complete_or_start<T: Send + 'static>(
    limiters: impl IntoIterator<Item = *mut ratelimit_limiter>,
    callbacks: HostCallbacks,
    ticket: OutPtr<u64>,
    begin: impl FnOnce() -> PendingCall<T>,
    now: impl FnOnce(T),
    later: impl FnOnce(WaitResult<T>) + Send + 'static,
) -> Result<(), Failure> {
    // Not the result of the closure, which an immediate decision would then have to copy.
    let mut pending = None;
    reported(callbacks.on_warning, || {
        let mut call = begin();
        // A call with config.increment always completes through its callback.
        if callbacks.increment.function.is_none()
            && let Step::Done(result) = call.poll(Waker::noop())
        {
            now(result?);
            ticket.put(0);
        } else {
            pending = Some(call);
        }
        Ok::<_, Failure>(())
    })?;
    let Some(call) = pending else { return Ok(()) };
    // SAFETY: guaranteed by this function's safety contract.
    let limiters = limiters.into_iter().map(|limiter| unsafe { pending_waits(limiter) }).collect::<Result<_, _>>()?;
    uncancellable(|| start(limiters, callbacks, Some(ticket), call, later))
}

/// Continues a call in the background, and writes its ticket, which is never 0. If the threads cannot start, the call
/// is cancelled.
///
/// `done` can run before this returns, and can free the limiters, their callbacks' contexts and the out parameters. So
/// the caller must deliver its warnings first, and use none of those afterwards.
pub(crate) fn start<T: Send + 'static>(
    limiters: Vec<Arc<PendingWaits>>,
    callbacks: HostCallbacks,
    ticket_out: Option<OutPtr<u64>>,
    call: PendingCall<T>,
    done: impl FnOnce(WaitResult<T>) + Send + 'static,
) -> Result<(), Failure> {
    let started = STARTED.get(Started::default);
    let runtime = COMPLETIONS.start().and_then(|_| RUNTIME.handle()).map_err(|_| Failure::NoThread)?;
    let wait = Arc::new(Wait { call: Mutex::new(Some(call)), woken: Notify::new() });
    let ticket = NEXT_TICKET.fetch_add(1, Ordering::Relaxed);
    let limiter = WaitGuard::new(limiters, callbacks, Arc::clone(&wait).into());
    lock(&started.by_ticket).insert(ticket, Arc::<Wait<T>>::clone(&wait));
    if let Some(out) = ticket_out {
        out.put(ticket);
    }
    runtime.spawn(async move {
        if let Some(result) = wait.finish(&limiter).await {
            COMPLETIONS.send(move || limiter.complete(|| done(result)));
        }
        lock(&started.by_ticket).remove(&ticket);
    });
    Ok(())
}

/// Cancels a wait unless it has completed. Returns whether it did.
pub(crate) fn cancel(ticket: u64) -> bool {
    let wait = lock(&STARTED.get(Started::default).by_ticket).remove(&ticket);
    wait.is_some_and(|wait| wait.cancel())
}

impl<T: Send> Cancel for Wait<T> {
    fn cancel(&self) -> bool {
        // Drop the call under the lock, so that it is gone before its task ends and lets the limiter be freed.
        let is_cancelled = lock(&self.call).take().map(drop).is_some();
        self.woken.notify_one();
        is_cancelled
    }
}

impl<T: Send + 'static> Wait<T> {
    /// Drives the call to its result. Returns `None` if it was cancelled.
    async fn finish(self: Arc<Self>, limiter: &WaitGuard) -> Option<WaitResult<T>> {
        let waker = Waker::from(Arc::clone(&self));
        loop {
            let ((step, job), warnings) = collected(|| with_job(|| self.poll(&waker, limiter)));
            for text in warnings {
                let limiter = limiter.clone();
                WARNINGS.send(move || {
                    limiter.callbacks.on_warning.report(&text);
                    drop(limiter);
                });
            }
            match (step?, job) {
                (Step::Done(result), _) => return Some(result),
                (_, Some(job)) => {
                    let (increment, queued) = (limiter.callbacks.increment, Arc::clone(&job));
                    if let Err(error) = run_blocking(move || queued.run_unless_overdue(increment)).await {
                        job.fail(driver::Failure::Error(error.to_string()));
                    }
                }
                (Step::Sleep(None), None) => self.woken.notified().await,
                (Step::Sleep(Some(wait_ms)), None) => {
                    _ = timeout(Duration::from_millis(wait_ms), self.woken.notified()).await
                }
            }
        }
    }

    fn poll(&self, waker: &Waker, limiter: &WaitGuard) -> Option<Step<WaitResult<T>>> {
        let mut slot = lock(&self.call);
        let call = slot.as_mut()?;
        let result = match catch_unwind(AssertUnwindSafe(|| call.poll(waker))) {
            Ok(Step::Sleep(_)) if limiter.is_freed() => Err(WaitError::Closed.into()),
            Ok(Step::Sleep(wait_ms)) => return Some(Step::Sleep(wait_ms)),
            Ok(Step::Done(result)) => result.map_err(Failure::from),
            Err(payload) => Err(Failure::of_panic(&*payload)),
        };
        *slot = None;
        Some(Step::Done(result))
    }
}

impl<T> Wake for Wait<T> {
    fn wake(self: Arc<Self>) {
        self.woken.notify_one();
    }
}
