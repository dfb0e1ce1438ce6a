//! Pending calls, which wait for permits or for a store.

use crate::decision::seconds;
use crate::exit;
use crate::failure::raise_call;
use crate::wake::Notifier;
use pyo3::IntoPyObjectExt;
use pyo3::prelude::*;
use ratelimit_any::{CallError, process_id};
use ratelimit_core::driver::{self, Parker, Step};
use std::mem;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Wake, Waker};
use std::time::Duration;

/// A core call with its result type erased. The result must not convert to a `float`, which `_Call.poll` reserves for
/// the time to sleep.
pub(crate) trait PollCall: Send {
    fn poll(&mut self, py: Python<'_>, waker: &Waker) -> PyResult<Step<Py<PyAny>>>;
}

/// A call, and the conversion of its result to a Python value.
struct Converted<T, U>(driver::Call<Result<T, CallError>>, fn(T) -> U);

impl<T: Send + 'static, U: for<'py> IntoPyObject<'py>> PollCall for Converted<T, U> {
    fn poll(&mut self, py: Python<'_>, waker: &Waker) -> PyResult<Step<Py<PyAny>>> {
        match self.0.poll(waker) {
            Step::Done(result) => {
                self.1(result.map_err(|error| raise_call(py, &error))?).into_py_any(py).map(Step::Done)
            }
            Step::Sleep(wait_ms) => Ok(Step::Sleep(wait_ms)),
        }
    }
}

/// A pending call. The thread or task that owns it polls it and sleeps until it is woken.
#[pyclass(frozen, name = "_Call", module = "ratelimit._ratelimit")]
pub(crate) struct PendingCall(Mutex<State>);

#[derive(Default)]
struct State {
    work: Option<Box<dyn PollCall>>,
    waker: Option<Waker>,
    parker: Option<Arc<Parker>>,
    process: u32,
}

/// Wakes a parked thread, except in a forked child: the thread parks without the GIL, so it may have held the parker's
/// lock during the fork.
struct ThreadWaker {
    parker: Arc<Parker>,
    process: u32,
}

impl Wake for ThreadWaker {
    fn wake(self: Arc<ThreadWaker>) {
        if self.process == process_id() {
            self.parker.wake_by_ref();
        }
    }
}

impl PendingCall {
    /// Returns the call's result if it is available immediately, otherwise a `PendingCall`.
    pub(crate) fn begin<T: Send + 'static, U: for<'py> IntoPyObject<'py> + 'static>(
        py: Python<'_>,
        call: driver::Call<Result<T, CallError>>,
        convert: fn(T) -> U,
    ) -> PyResult<Py<PyAny>> {
        exit::protect_thread();
        let mut work = Converted(call, convert);
        // The no-op waker loses no wake-up, because the caller polls again before it sleeps.
        match work.poll(py, Waker::noop())? {
            Step::Done(result) => Ok(result),
            Step::Sleep(_) => PendingCall::of(work).into_py_any(py),
        }
    }

    /// Wraps a call for another thread or task, without polling it here.
    pub(crate) fn unpolled(call: driver::Call<()>) -> PendingCall {
        PendingCall::of(Converted(call.map(Ok), |()| None::<bool>))
    }

    pub(crate) fn of(work: impl PollCall + 'static) -> PendingCall {
        let (work, process) = (Box::new(work), process_id());
        PendingCall(Mutex::new(State { work: Some(work), waker: None, parker: None, process }))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[pymethods]
impl PendingCall {
    /// Advances the call. Returns its result, or a float: the longest time to sleep, in seconds.
    fn poll(&self, py: Python<'_>) -> PyResult<Py<PyAny>> {
        exit::protect_thread();
        let mut state = self.lock();
        let State { work: Some(work), waker, parker, .. } = &mut *state else { return Ok(py.None()) };
        let thread_waker = || {
            Arc::new(ThreadWaker { parker: Arc::clone(parker.get_or_insert_default()), process: process_id() }).into()
        };
        match work.poll(py, waker.get_or_insert_with(thread_waker))? {
            Step::Done(result) => Ok(result),
            Step::Sleep(at_most_ms) => at_most_ms.map_or(f64::INFINITY, seconds).into_py_any(py),
        }
    }

    /// Parks the polling thread until it is woken or `seconds` have passed.
    fn sleep(&self, py: Python<'_>, seconds: f64) {
        let parker = Arc::clone(self.lock().parker.get_or_insert_default());
        py.detach(|| parker.park(Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX)));
    }

    /// Routes wake-ups to `notifier`, tagged with `token`, instead of to the polling thread.
    fn notify(&self, notifier: &Notifier, token: u64) {
        self.lock().waker = Some(notifier.waker(token));
    }

    /// Drops the call. If it has no result yet, it takes no permits.
    fn cancel(&self) {
        // Dropped outside the lock, because dropping can wake other calls.
        let state = mem::take(&mut *self.lock());
        drop(state);
    }
}

impl Drop for State {
    fn drop(&mut self) {
        if self.process != process_id() {
            // After a fork, the call belongs to the parent process.
            mem::forget(self.work.take());
        }
    }
}
