//! The waits that hold no thread of the caller. One thread polls them all, so their answers keep their order.

use crate::callbacks::{COMPLETIONS, WARNINGS};
use crate::failure::Failure;
use crate::limiter::{pending_waits, ratelimit_limiter};
use crate::pending_waits::{PendingWaits, WaitGuard};
use crate::store::HostCallbacks;
use crate::warning::{collected, reported};
use ratelimit_any::{CallError, PerProcess, RuntimeThread, run_blocking};
use ratelimit_core::WaitError;
use ratelimit_core::driver::{Call, Step};
use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Wake, Waker};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::timeout;

/// How many threads can run config.increment for started waits.
const COUNTING_THREADS: usize = 16;

/// Not the runtime of the stores: a poll can block, for the lock of a file store or in the caller's clock.
static RUNTIME: RuntimeThread = RuntimeThread::new("ratelimit-wait", |builder| {
    builder.enable_time().max_blocking_threads(COUNTING_THREADS).thread_name("ratelimit-count")
});
/// The child of a fork has none of its parent's waits.
static STARTED: PerProcess<Started> = PerProcess::new();
/// It goes on in the child of a fork, so a ticket of the parent cancels nothing there.
static NEXT_TICKET: AtomicU64 = AtomicU64::new(1);

type PendingCall<T> = Call<Result<T, CallError>>;
type WaitResult<T> = Result<T, Failure>;

#[derive(Default)]
struct Started {
    by_ticket: Mutex<HashMap<u64, Arc<dyn Cancel>>>,
}

struct Wait<T> {
    /// It is removed by the answer or by `cancel`, whichever comes first.
    call: Mutex<Option<PendingCall<T>>>,
    woken: Notify,
}

/// A wait for any kind of answer.
trait Cancel: Send + Sync {
    fn cancel(&self) -> bool;
}

/// Begins a call. If its answer is known at once, `now` gets it and this returns 0. Otherwise it does what [`start`] does.
///
/// # Safety
/// As for [`pending_waits`], for each limiter.
pub(crate) unsafe fn complete_or_start<T: Send + 'static>(
    limiters: impl IntoIterator<Item = *mut ratelimit_limiter>,
    callbacks: HostCallbacks,
    begin: impl FnOnce() -> PendingCall<T>,
    now: impl FnOnce(T),
    later: impl FnOnce(WaitResult<T>) + Send + 'static,
) -> Result<u64, Failure> {
    reported(callbacks.on_warning, || {
        let mut call = begin();
        // A poll could ask to run config.increment, which can block.
        if callbacks.increment.function.is_none()
            && let Step::Done(result) = call.poll(Waker::noop())
        {
            now(result?);
            return Ok(0);
        }
        // SAFETY: the caller promises the same.
        let limiters =
            limiters.into_iter().map(|limiter| unsafe { pending_waits(limiter) }).collect::<Result<_, _>>()?;
        start(limiters, callbacks, call, later)
    })
}

/// Goes on with a call in the background, and returns its ticket, which is never 0. If the threads cannot
/// start, the call is cancelled.
pub(crate) fn start<T: Send + 'static>(
    limiters: Vec<Arc<PendingWaits>>,
    callbacks: HostCallbacks,
    call: PendingCall<T>,
    done: impl FnOnce(WaitResult<T>) + Send + 'static,
) -> Result<u64, Failure> {
    let started = STARTED.get(Started::default);
    let runtime = COMPLETIONS.start().and_then(|_| RUNTIME.handle()).map_err(|_| Failure::NoThread)?;
    let wait = Arc::new(Wait { call: Mutex::new(Some(call)), woken: Notify::new() });
    let ticket = NEXT_TICKET.fetch_add(1, Ordering::Relaxed);
    let limiter = Arc::new(WaitGuard::new(limiters, callbacks, ticket, &Arc::clone(&wait).into()));
    lock(&started.by_ticket).insert(ticket, Arc::<Wait<T>>::clone(&wait));
    runtime.spawn(async move {
        if let Some(result) = wait.finish(&limiter).await {
            COMPLETIONS.send(move || {
                done(result);
                drop(limiter);
            });
        }
        lock(&started.by_ticket).remove(&ticket);
    });
    Ok(ticket)
}

/// Ends a wait unless it has its answer; returns whether it did.
pub(crate) fn cancel(ticket: u64) -> bool {
    let wait = lock(&STARTED.get(Started::default).by_ticket).remove(&ticket);
    wait.is_some_and(|wait| wait.cancel())
}

impl<T: Send> Cancel for Wait<T> {
    fn cancel(&self) -> bool {
        // The call is dropped under the lock. So its task, which keeps the limiter from being freed, ends later.
        let is_cancelled = lock(&self.call).take().map(drop).is_some();
        self.woken.notify_one();
        is_cancelled
    }
}

impl<T: Send + 'static> Wait<T> {
    /// Returns the answer, or nothing if the wait was cancelled.
    async fn finish(self: Arc<Self>, limiter: &Arc<WaitGuard>) -> Option<WaitResult<T>> {
        let waker = Waker::from(Arc::clone(&self));
        loop {
            let (step, warnings) = collected(|| self.poll(&waker, limiter));
            for text in warnings {
                let limiter = Arc::clone(limiter);
                WARNINGS.send(move || limiter.callbacks.on_warning.report(&text));
            }
            match step? {
                Step::Done(result) => return Some(result),
                Step::Sleep(None) => self.woken.notified().await,
                Step::Sleep(Some(wait_ms)) => _ = timeout(Duration::from_millis(wait_ms), self.woken.notified()).await,
                Step::Count(hit, _) => {
                    let increment = limiter.callbacks.increment;
                    let count = run_blocking(move || increment.count(&hit)).await;
                    lock(&self.call).as_mut()?.counted(count.unwrap_or_else(|error| Err(error.to_string())));
                }
            }
        }
    }

    fn poll(&self, waker: &Waker, limiter: &WaitGuard) -> Option<Step<WaitResult<T>>> {
        let mut slot = lock(&self.call);
        let call = slot.as_mut()?;
        let result = match catch_unwind(AssertUnwindSafe(|| call.poll(waker).answer())) {
            Ok(Err(_)) if limiter.is_freed() => Err(WaitError::Closed.into()),
            Ok(Err(step)) => return Some(step),
            Ok(Ok(result)) => result.map_err(Failure::from),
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

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
