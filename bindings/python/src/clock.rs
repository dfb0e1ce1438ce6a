//! The clocks for tests: a `ManualClock`, or a function.

use crate::failure::{OrRaise, shown, wrong_type};
use crate::{exit, number};
use pyo3::exceptions::PyTypeError;
use pyo3::prelude::*;
use ratelimit_core::{Clock, Field};
use std::sync::atomic::{AtomicU64, Ordering};

/// Reads the option `clock`. A function is called once, so that a wrong one is an error here.
pub(crate) fn read(given: &Bound<'_, PyAny>) -> PyResult<Clock> {
    if let Ok(manual) = given.cast::<ManualClock>() {
        return Ok(manual.get().0.clone().into());
    }
    if !given.is_callable() {
        return Err(wrong_type("clock", given, "a ManualClock or a function"));
    }
    let (last_ms, function) = (AtomicU64::new(call(given)?), given.clone().unbind());
    Ok(Clock::polled(move || {
        // Core's clock cannot fail, so an exception is reported and the time stands still.
        Python::try_attach(|py| {
            exit::protect_thread();
            // A call that is dropped while an exception propagates reads the clock to roll back.
            let (function, propagating) = (function.bind(py), PyErr::take(py));
            match call(function) {
                Ok(now_ms) => last_ms.store(now_ms, Ordering::Relaxed),
                Err(error) => error.write_unraisable(py, Some(function)),
            }
            propagating.map(|error| error.restore(py))
        });
        last_ms.load(Ordering::Relaxed)
    }))
}

fn call(function: &Bound<'_, PyAny>) -> PyResult<u64> {
    let (py, result) = (function.py(), function.call0()?);
    match number::integer(&result, Field::NowMs) {
        Ok(now_ms) => Field::NowMs.judge(now_ms).or_raise(py),
        Err(error) if error.is_instance_of::<PyTypeError>(py) => Err(PyTypeError::new_err(format!(
            "clock returned {}, must return milliseconds as an int; \
             write lambda: round(datetime.now().timestamp() * 1000)",
            shown(&result)
        ))),
        Err(error) => Err(error),
    }
}

/// A clock for tests that moves only when told to. Pass it to one or more limiters as `clock`.
///
/// Args:
///     now_ms: The initial time in milliseconds, 0 to 2**52 - 1. Defaults to 0.
///
/// Examples:
///     >>> import ratelimit
///     >>> clock = ratelimit.ManualClock()
///     >>> limiter = ratelimit.Limiter("1/second", clock=clock)
///     >>> limiter.allow("ada"), limiter.allow("ada")
///     (True, False)
///     >>> clock.advance(1_000)
///     >>> limiter.allow("ada")
///     True
#[pyclass(frozen, module = "ratelimit")]
#[derive(Debug)]
pub(crate) struct ManualClock(pub(crate) ratelimit_core::ManualClock);

#[pymethods]
impl ManualClock {
    #[new]
    #[pyo3(signature = (now_ms = None), text_signature = "(now_ms=0)")]
    fn new(py: Python<'_>, now_ms: Option<&Bound<'_, PyAny>>) -> PyResult<ManualClock> {
        exit::protect_thread();
        let now_ms = now_ms.map_or(Ok(0), |now_ms| number::integer(now_ms, Field::NowMs))?;
        ratelimit_core::ManualClock::new(now_ms).map(ManualClock).or_raise(py)
    }

    /// The current time in milliseconds.
    #[getter]
    fn now_ms(&self) -> u64 {
        self.0.now_ms()
    }

    /// Sets the time, forwards or backwards.
    ///
    /// Args:
    ///     now_ms: The new time in milliseconds, 0 to 2**52 - 1.
    fn set(&self, now_ms: &Bound<'_, PyAny>) -> PyResult<()> {
        self.0.set(number::integer(now_ms, Field::NowMs)?).or_raise(now_ms.py())
    }

    /// Moves the time forward.
    ///
    /// Args:
    ///     ms: The number of milliseconds to add.
    fn advance(&self, ms: &Bound<'_, PyAny>) -> PyResult<()> {
        self.0.advance(number::integer(ms, Field::Ms)?).or_raise(ms.py())
    }

    fn __repr__(&self) -> String {
        format!("ManualClock({})", self.0.now_ms())
    }
}
