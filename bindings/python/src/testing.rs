//! The process-wide switches of `ratelimit.testing`.
//!
//! They change no limiter. While one is set, each call runs on a stand-in for its limiter's handle. Calls learn of that
//! from the comparison that detects a fork, so they do no extra work otherwise.

use crate::failure::raise_call;
use crate::opening::Opened;
use crate::{clock, exit, fork};
use pyo3::prelude::*;
use ratelimit_any::Handle;
use ratelimit_core::{Clock, Limiter};
use std::borrow::Cow;
use std::mem;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

struct Switches {
    /// The number of active `limits_off(everything=True)` blocks.
    disabled: i64,
    clock: Option<Clock>,
}

static SWITCHES: Mutex<Switches> = Mutex::new(Switches { disabled: 0, clock: None });
/// Each limiter without a store, and whether it has its own clock.
static LIMITERS: Mutex<Vec<(Weak<Limiter>, bool)>> = Mutex::new(Vec::new());

/// No Python code runs under these locks, so no thread holds one at a fork.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn switch<T>(change: impl FnOnce(&mut Switches) -> T) -> T {
    let mut switches = lock(&SWITCHES);
    let result = change(&mut switches);
    fork::divert_calls(switches.disabled > 0 || switches.clock.is_some());
    result
}

/// Records a new limiter for `_clear_memory`. Dropped ones are removed before the list grows.
pub(crate) fn register(handle: &Handle, has_clock: bool) {
    let Some(limiter) = handle.weak_memory() else { return };
    let mut all = lock(&LIMITERS);
    if all.len() == all.capacity() {
        all.retain(|(known, _)| known.strong_count() > 0);
        let count = all.len();
        all.reserve(count);
    }
    all.push((limiter, has_clock));
}

/// Adds to the number of blocks that disable all limiters.
#[pyfunction]
#[pyo3(name = "_disable_all")]
pub(crate) fn disable_all(change: i64) {
    switch(|switches| switches.disabled += change);
}

/// Sets or removes the clock of the limiters in memory that have none, and clears them.
#[pyfunction]
#[pyo3(name = "_set_clock")]
pub(crate) fn set_clock(clock: Option<&Bound<'_, PyAny>>) -> PyResult<()> {
    exit::protect_thread();
    let clock = clock.map(clock::read).transpose()?;
    drop(switch(|switches| mem::replace(&mut switches.clock, clock)));
    clear(|has_clock| !has_clock);
    Ok(())
}

/// Clears all limiters in memory, and the local fallbacks of the others.
#[pyfunction]
#[pyo3(name = "_clear_memory")]
pub(crate) fn clear_memory() {
    exit::protect_thread();
    clear(|_| true);
    ratelimit_any::Options::new().clear_fallbacks(|_| true);
}

fn clear(includes: fn(bool) -> bool) {
    let limiters: Vec<Arc<Limiter>> = lock(&LIMITERS)
        .iter()
        .filter(|(_, has_clock)| includes(*has_clock))
        .filter_map(|(it, _)| it.upgrade())
        .collect();
    limiters.iter().for_each(|limiter| limiter.clear());
    ratelimit_any::Options::new().clear_memory(|_| true);
}

pub(crate) fn is_disabled(warner: &fork::ForkWarner) -> bool {
    warner.is_disabled() || lock(&SWITCHES).disabled != 0
}

pub(crate) fn test_clock() -> Option<Clock> {
    lock(&SWITCHES).clock.clone()
}

impl Opened {
    /// Returns the handle that an operation runs on, after the fork warning if it is due.
    #[inline(always)]
    pub(crate) fn active(&self, py: Python<'_>) -> PyResult<Cow<'_, Handle>> {
        if self.warner.is_diverted() { self.stand_in(py) } else { Ok(Cow::Borrowed(&self.handle)) }
    }

    #[cold]
    fn stand_in(&self, py: Python<'_>) -> PyResult<Cow<'_, Handle>> {
        if !is_disabled(&self.warner) {
            return self.with_test_clock(py);
        }
        self.handle.disabled(Clock::system()).map(Cow::Owned).map_err(|error| raise_call(py, &error))
    }

    /// Returns a handle of the real counters, even if the limiter is disabled.
    pub(crate) fn with_test_clock(&self, py: Python<'_>) -> PyResult<Cow<'_, Handle>> {
        self.warner.warn_if_forked(py);
        match test_clock().filter(|_| !self.has_clock && !self.handle.is_shared()) {
            Some(clock) => self.handle.with_clock(clock).map(Cow::Owned).map_err(|error| raise_call(py, &error)),
            None => Ok(Cow::Borrowed(&self.handle)),
        }
    }
}
