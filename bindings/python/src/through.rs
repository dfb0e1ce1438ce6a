//! Redis through a client of the user's. A call leaves its commands in an outbox, and its own thread takes them out and
//! runs them in Python.

use crate::call::{Call, Work};
use pyo3::prelude::*;
use ratelimit_any::process_id;
use ratelimit_core::driver::{Step, Task};
use ratelimit_core::queue::timeout_ms;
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

/// How long a command may go on after the deadline, so that a late grant can be given back.
const LATE: Duration = Duration::from_secs(10);

thread_local! {
    /// Whether this thread polls a [`Leftover`] now.
    static HAS_NO_CALLER: Cell<bool> = const { Cell::new(false) };
}

type Answer = Result<String, String>;

/// What the calls through one client of Redis have left for their threads to do.
#[pyclass(frozen, skip_from_py_object, name = "_Outbox", module = "ratelimit._ratelimit")]
#[derive(Clone)]
pub(crate) struct Outbox {
    state: Arc<Mutex<State>>,
    max_concurrency: u16,
    /// It is unique in this process.
    pub(crate) number: u64,
}

struct State {
    errands: Vec<(ThreadId, Errand)>,
    /// One for each command that may be under way. A client without a free connection fails, which would turn the limit
    /// off in a burst.
    turns: Arc<Semaphore>,
    process: u32,
}

#[derive(IntoPyObject)]
enum Errand {
    Send(Command),
    Finish(Call),
}

#[pymethods]
impl Outbox {
    #[new]
    fn new(max_concurrency: u16) -> Outbox {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        Outbox { state: Arc::new(Mutex::new(State::new(max_concurrency))), max_concurrency, number }
    }

    /// Returns the next errand of this thread: a command to send, or a call to finish that has no caller.
    fn take(&self) -> Option<Errand> {
        let (mut state, here) = (self.lock(), thread::current().id());
        let at = state.errands.iter().position(|(thread, _)| *thread == here)?;
        Some(state.errands.remove(at).1)
    }
}

impl Outbox {
    fn lock(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if state.process != process_id() {
            // The threads of the parent process never give their turns back here.
            mem::forget(mem::replace(&mut *state, State::new(self.max_concurrency)));
        }
        state
    }

    fn post(&self, errand: Errand) {
        self.lock().errands.push((thread::current().id(), errand));
    }
}

impl State {
    fn new(max_concurrency: u16) -> State {
        State { errands: Vec::new(), turns: Arc::new(Semaphore::new(max_concurrency.into())), process: process_id() }
    }
}

/// The client as one limiter uses it.
pub(crate) struct Client {
    pub(crate) outbox: Outbox,
    pub(crate) deadline: Duration,
}

impl ratelimit_redis_script::Client for Client {
    fn send(&self, words: Vec<String>) -> Task<Answer> {
        let (outbox, deadline) = (self.outbox.clone(), self.deadline);
        let turns = Arc::clone(&outbox.lock().turns);
        Box::pin(async move {
            let turn = wait_for_turn(turns, deadline).await.ok_or("the client has not answered earlier commands")?;
            let (sender, answer) = oneshot::channel();
            let seconds = (deadline + LATE).as_secs_f64();
            outbox.post(Errand::Send(Command { words, seconds, reply: Mutex::new(Some((sender, turn))) }));
            answer.await.unwrap_or_else(|_| Err("the command was not run".into()))
        })
    }

    fn spawn(&self, task: Task<()>, at_most_ms: u64) {
        let leftover = Leftover { task, began: Instant::now(), at_most: Duration::from_millis(at_most_ms) };
        self.outbox.post(Errand::Finish(Call::of(leftover, None)));
    }
}

/// Waits until a command may be sent. An old one without a caller is given up, so that it holds up no newer ones.
async fn wait_for_turn(turns: Arc<Semaphore>, deadline: Duration) -> Option<OwnedSemaphorePermit> {
    let (mut turn, mut began) = (pin!(turns.acquire_owned()), None::<Instant>);
    poll_fn(|context| {
        // Half, because the caller's deadline began earlier.
        if HAS_NO_CALLER.get() && began.is_some_and(|began| began.elapsed() >= deadline / 2) {
            return Poll::Ready(None);
        }
        began.get_or_insert_with(Instant::now);
        turn.as_mut().poll(context).map(Result::ok)
    })
    .await
}

/// A command of Redis that waits for its answer. Only the first `answer` or `fail` counts.
#[pyclass(frozen, name = "_Command", module = "ratelimit._ratelimit")]
pub(crate) struct Command {
    #[pyo3(get)]
    words: Vec<String>,
    /// How long an answer is of use.
    #[pyo3(get)]
    seconds: f64,
    reply: Mutex<Option<(oneshot::Sender<Answer>, OwnedSemaphorePermit)>>,
}

#[pymethods]
impl Command {
    fn answer(&self, text: String) {
        self.end(Ok(text));
    }

    fn fail(&self, reason: String) {
        self.end(Err(reason));
    }
}

impl Command {
    fn end(&self, answer: Answer) {
        if let Some((sender, _turn)) = self.reply.lock().unwrap_or_else(PoisonError::into_inner).take() {
            // It fails if nobody waits any more.
            let _ = sender.send(answer);
        }
    }
}

/// What is left of a call when its caller has gone: to receive a late answer, or to give permits back.
struct Leftover {
    task: Task<()>,
    began: Instant,
    at_most: Duration,
}

impl Work for Leftover {
    fn poll(&mut self, py: Python<'_>, waker: &Waker) -> PyResult<Step<Py<PyAny>>> {
        HAS_NO_CALLER.set(true);
        let is_pending = self.task.as_mut().poll(&mut Context::from_waker(waker)).is_pending();
        HAS_NO_CALLER.set(false);
        Ok(match self.at_most.checked_sub(self.began.elapsed()) {
            left @ Some(_) if is_pending => Step::Sleep(Some(timeout_ms(left))),
            _ => Step::Done(py.None()),
        })
    }
}
