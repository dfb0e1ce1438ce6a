//! The waits that hold no thread of the caller. One thread polls them all, so their answers keep their order.

use crate::callbacks::{ANSWERS, WARNINGS};
use crate::failure::Failure;
use crate::limiter::InUse;
use crate::warning::collected;
use ratelimit_any::{CallError, Decision, PerProcess};
use ratelimit_core::driver::{Call, Step};
use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::task::{Wake, Waker};
use std::time::Duration;
use std::{future, thread};
use tokio::runtime::{Builder, Handle};
use tokio::sync::Notify;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// How many threads can run config.increment for started waits.
const COUNTING_THREADS: usize = 16;

/// The child of a fork has none of its parent's waits.
static STARTED: PerProcess<Started> = PerProcess::new();
/// It goes on in the child of a fork, so a ticket of the parent cancels nothing there.
static NEXT_TICKET: AtomicU64 = AtomicU64::new(1);

type Consume = Call<Result<Decision, CallError>>;
type Answer = Result<Decision, Failure>;

#[derive(Default)]
struct Started {
    by_ticket: Mutex<HashMap<u64, Arc<Wait>>>,
    /// Not the runtime of the stores: a poll can block, for the lock of a folder or in the caller's clock.
    runtime: OnceLock<Handle>,
}

struct Wait {
    /// It is removed by the answer or by `cancel`, whichever comes first.
    call: Mutex<Option<Consume>>,
    woken: Notify,
}

/// Goes on with a call in the background, and returns its ticket, which is never 0.
pub(crate) fn start(limiter: InUse, call: Consume, done: impl FnOnce(Answer) + Send + 'static) -> u64 {
    let (started, limiter) = (STARTED.get(Started::default), Arc::new(limiter));
    let runtime = started.runtime.get_or_init(start_runtime).clone();
    let wait = Arc::new(Wait { call: Mutex::new(Some(call)), woken: Notify::new() });
    let ticket = NEXT_TICKET.fetch_add(1, Ordering::Relaxed);
    lock(&started.by_ticket).insert(ticket, Arc::clone(&wait));
    runtime.spawn(async move {
        if let Some(answer) = wait.finish(&limiter).await {
            ANSWERS.send(move || {
                done(answer);
                drop(limiter);
            });
        }
        lock(&started.by_ticket).remove(&ticket);
    });
    ticket
}

/// Ends a wait unless it has its answer; returns whether it did.
pub(crate) fn cancel(ticket: u64) -> bool {
    let Some(wait) = lock(&STARTED.get(Started::default).by_ticket).remove(&ticket) else { return false };
    // The call is dropped under the lock. So its task, which keeps the limiter from being freed, ends later.
    let is_cancelled = lock(&wait.call).take().map(drop).is_some();
    wait.wake();
    is_cancelled
}

impl Wait {
    /// Returns the answer, or nothing if the wait was cancelled.
    async fn finish(self: Arc<Wait>, limiter: &Arc<InUse>) -> Option<Answer> {
        let waker = Waker::from(Arc::clone(&self));
        loop {
            let (step, warnings) = collected(|| self.poll(&waker));
            for text in warnings {
                let limiter = Arc::clone(limiter);
                WARNINGS.send(move || limiter.receiver.report(&text));
            }
            match step? {
                Step::Done(answer) => return Some(answer),
                Step::Sleep(None) => self.woken.notified().await,
                Step::Sleep(Some(wait_ms)) => _ = timeout(Duration::from_millis(wait_ms), self.woken.notified()).await,
                Step::Count(hit, _) => {
                    let increment = limiter.increment;
                    let count = spawn_blocking(move || increment.count(&hit)).await;
                    lock(&self.call).as_mut()?.counted(count.unwrap_or_else(|error| Err(error.to_string())));
                }
            }
        }
    }

    fn poll(&self, waker: &Waker) -> Option<Step<Answer>> {
        let mut slot = lock(&self.call);
        let call = slot.as_mut()?;
        let answer = match catch_unwind(AssertUnwindSafe(|| call.poll(waker).answer())) {
            Ok(Err(step)) => return Some(step),
            Ok(Ok(answer)) => answer.map_err(Failure::from),
            Err(payload) => Err(Failure::of_panic(&*payload)),
        };
        *slot = None;
        Some(Step::Done(answer))
    }
}

impl Wake for Wait {
    fn wake(self: Arc<Wait>) {
        self.woken.notify_one();
    }
}

fn start_runtime() -> Handle {
    let mut builder = Builder::new_current_thread();
    builder.enable_time().max_blocking_threads(COUNTING_THREADS).thread_name("ratelimit-count");
    let runtime = builder.build().expect("timers need nothing of the system");
    let handle = runtime.handle().clone();
    let run = move || runtime.block_on(future::pending::<()>());
    thread::Builder::new().name("ratelimit-wait".into()).spawn(run).expect("a thread can be started");
    handle
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
