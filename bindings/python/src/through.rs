//! The Redis store over a user-supplied client. A call posts its commands to an outbox, and the calling thread then
//! takes them and runs them in Python.

use crate::call::{PendingCall, PollCall};
use pyo3::prelude::*;
use ratelimit_any::process_id;
use ratelimit_core::driver::{Step, Task};
use ratelimit_core::queue::timeout_ms;
use ratelimit_redis_script::errors::NOT_SENT;
use std::cell::Cell;
use std::future::poll_fn;
use std::mem;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};
use std::thread::{self, ThreadId};
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

/// How long a command may run past the deadline, so that a late grant can still be rolled back.
const GRACE_PERIOD: Duration = Duration::from_secs(10);

thread_local! {
    /// Whether this thread is currently polling a [`BackgroundTask`].
    static IS_BACKGROUND: Cell<bool> = const { Cell::new(false) };
}

type CommandReply = Result<String, String>;

/// The job queue of one user-supplied Redis client. Each job runs on the thread that posted it.
#[pyclass(frozen, skip_from_py_object, name = "_Outbox", module = "ratelimit._ratelimit")]
#[derive(Clone)]
pub(crate) struct Outbox {
    state: Arc<Mutex<State>>,
    max_concurrency: u16,
    /// Unique within this process.
    pub(crate) id: u64,
}

struct State {
    jobs: Vec<(ThreadId, Job)>,
    /// One slot per command in flight. A client with an exhausted pool returns errors, so without this bound a burst
    /// would make the limiter fail open.
    slots: Arc<Semaphore>,
    process: u32,
}

#[derive(IntoPyObject)]
enum Job {
    Send(Command),
    Finish(PendingCall),
}

#[pymethods]
impl Outbox {
    #[new]
    fn new(max_concurrency: u16) -> Outbox {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let id = NEXT.fetch_add(1, Ordering::Relaxed);
        Outbox { state: Arc::new(Mutex::new(State::new(max_concurrency))), max_concurrency, id }
    }

    /// Returns this thread's next job: a command to send, or a background call to drive to completion.
    fn take(&self) -> Option<Job> {
        let (mut state, here) = (self.lock(), thread::current().id());
        let at = state.jobs.iter().position(|(thread, _)| *thread == here)?;
        Some(state.jobs.remove(at).1)
    }
}

impl Outbox {
    fn lock(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if state.process != process_id() {
            // After a fork, the parent's threads will never release their slots.
            mem::forget(mem::replace(&mut *state, State::new(self.max_concurrency)));
        }
        state
    }

    fn post(&self, job: Job) {
        self.lock().jobs.push((thread::current().id(), job));
    }
}

impl State {
    fn new(max_concurrency: u16) -> State {
        State { jobs: Vec::new(), slots: Arc::new(Semaphore::new(max_concurrency.into())), process: process_id() }
    }
}

/// The user's client, with one limiter's deadline.
pub(crate) struct Client {
    pub(crate) outbox: Outbox,
    pub(crate) deadline: Duration,
}

impl ratelimit_redis_script::Client for Client {
    fn send(&self, args: Vec<String>) -> Task<CommandReply> {
        let (outbox, deadline) = (self.outbox.clone(), self.deadline);
        let slots = Arc::clone(&outbox.lock().slots);
        Box::pin(async move {
            let slot = acquire_slot(Arc::clone(&slots), deadline).await.ok_or(NOT_SENT)?;
            let (sender, reply) = oneshot::channel();
            // Only half of the slots get the whole grace period, so a silent shard cannot hold all of them for that long.
            let has_room = 2 * (slots.available_permits() + 1) > usize::from(outbox.max_concurrency);
            let seconds = (deadline + if has_room { GRACE_PERIOD } else { deadline / 2 }).as_secs_f64();
            outbox.post(Job::Send(Command { args, seconds, pending: Mutex::new(Some((sender, slot))) }));
            reply.await.unwrap_or_else(|_| Err("the command was not run".into()))
        })
    }

    fn spawn(&self, task: Task<()>, at_most_ms: u64) {
        let background = BackgroundTask { task, started: Instant::now(), timeout: Duration::from_millis(at_most_ms) };
        self.outbox.post(Job::Finish(PendingCall::of(background, None)));
    }
}

/// Waits for a free slot. It gives up just before the caller's deadline, so that the wait does not count as a timeout of
/// the server. A stale background command gives up earlier, so that it does not delay newer ones.
async fn acquire_slot(slots: Arc<Semaphore>, deadline: Duration) -> Option<OwnedSemaphorePermit> {
    let (mut slot, mut started) = (pin!(slots.acquire_owned()), None::<Instant>);
    poll_fn(|context| {
        let timeout = if IS_BACKGROUND.get() { deadline / 2 } else { deadline - deadline / 10 };
        if started.is_some_and(|started| started.elapsed() >= timeout) {
            return Poll::Ready(None);
        }
        started.get_or_insert_with(Instant::now);
        slot.as_mut().poll(context).map(Result::ok)
    })
    .await
}

/// A Redis command awaiting its reply. Only the first `reply` or `fail` takes effect.
#[pyclass(frozen, name = "_Command", module = "ratelimit._ratelimit")]
pub(crate) struct Command {
    #[pyo3(get)]
    args: Vec<String>,
    /// How long to wait for the reply.
    #[pyo3(get)]
    seconds: f64,
    pending: Mutex<Option<(oneshot::Sender<CommandReply>, OwnedSemaphorePermit)>>,
}

#[pymethods]
impl Command {
    fn reply(&self, text: String) {
        self.end(Ok(text));
    }

    fn fail(&self, reason: String) {
        self.end(Err(reason));
    }
}

impl Command {
    fn end(&self, reply: CommandReply) {
        if let Some((sender, _slot)) = self.pending.lock().unwrap_or_else(PoisonError::into_inner).take() {
            // Fails only if the receiver is gone.
            let _ = sender.send(reply);
        }
    }
}

/// Work that outlives its caller: receiving a late reply, or rolling back permits.
struct BackgroundTask {
    task: Task<()>,
    started: Instant,
    timeout: Duration,
}

impl PollCall for BackgroundTask {
    fn poll(&mut self, py: Python<'_>, waker: &Waker) -> PyResult<Step<Py<PyAny>>> {
        IS_BACKGROUND.set(true);
        let is_pending = self.task.as_mut().poll(&mut Context::from_waker(waker)).is_pending();
        IS_BACKGROUND.set(false);
        Ok(match self.timeout.checked_sub(self.started.elapsed()) {
            left @ Some(_) if is_pending => Step::Sleep(Some(timeout_ms(left))),
            _ => Step::Done(py.None()),
        })
    }
}
