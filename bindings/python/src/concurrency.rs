//! The native side of `ratelimit.Concurrency`.

use crate::call::PendingCall;
use crate::decision::Decision;
use crate::failure::wrong_type;
use crate::fork::ForkWarner;
use crate::handle::{Handle, ResultOrPending};
use crate::opening::{Opened, Opening};
use crate::outbox::Outbox;
use crate::swap::Swaps;
use crate::{exit, key, number, options, testing};
use pyo3::IntoPyObjectExt;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyString};
use ratelimit_any::Concurrency;
use ratelimit_core::concurrency::{self, LEASE_MS, LIMIT};
use ratelimit_core::driver::Call;
use std::borrow::Cow;
use std::convert::identity;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// A concurrency limit. Its methods return the result if it is available immediately, otherwise a `_Call`.
#[pyclass(frozen, name = "_Places", module = "ratelimit._ratelimit")]
pub(crate) struct Places {
    jobs: Concurrency,
    warner: Arc<ForkWarner>,
    has_client: bool,
    #[pyo3(get)]
    is_shared: bool,
    #[pyo3(get)]
    has_clock: bool,
}

#[pymethods]
impl Places {
    #[new]
    fn new(limit: &Bound<'_, PyAny>, lease_ms: &Bound<'_, PyAny>, given: &Bound<'_, PyDict>) -> PyResult<Places> {
        let (limit, lease_ms) = (number::of_range(limit, LIMIT)?, number::of_range(lease_ms, LEASE_MS)?);
        let opened = options::read(given)?.open_concurrency(limit, Some(lease_ms));
        let (jobs, store) = (opened.map_err(|error| options::failed(given.py(), &error))?, given.get_item("store")?);
        let is_shared = store.is_some() && jobs.handle().is_shared();
        let has_client = store.is_some_and(|store| store.is_instance_of::<Outbox>() || store.is_instance_of::<Swaps>());
        let warner = Arc::new(ForkWarner::new(is_shared));
        Ok(Places { jobs, warner, has_client, is_shared, has_clock: given.contains("clock")? })
    }

    #[getter]
    pub(crate) fn limit(&self) -> u32 {
        self.jobs.limit()
    }

    fn with_limit(&self, limit: &Bound<'_, PyAny>) -> PyResult<Places> {
        let view = self.jobs.with_limit(number::of_range(limit, LIMIT)?);
        let jobs = view.map_err(|error| options::failed(limit.py(), &error))?;
        Ok(Places { jobs, warner: Arc::clone(&self.warner), ..*self })
    }

    fn disabled(&self) -> Places {
        exit::protect_thread();
        Places { jobs: self.jobs.clone(), warner: Arc::new(ForkWarner::disabled()), ..*self }
    }

    /// Returns the limiter whose grants are the leases. Never check through it.
    fn wide(&self, py: Python<'_>) -> Handle {
        let (handle, warner) = (self.jobs.handle().clone(), Arc::clone(&self.warner));
        let portable = Err("it is a concurrency limit");
        let opened = Opened { handle, warner, portable, lockout_ms: None, has_clock: true };
        Handle::of(py, Opening::now(opened))
    }

    fn acquire(&self, key: &Bound<'_, PyAny>, timeout: &Bound<'_, PyAny>) -> ResultOrPending {
        self.begin_acquire(key, Mode::Wait(number::timeout(timeout)?))
    }

    fn acquire_for_request(&self, key: &Bound<'_, PyAny>) -> ResultOrPending {
        self.begin_acquire(key, Mode::Request)
    }

    fn reserve(&self, key: &Bound<'_, PyAny>, id: &Bound<'_, PyAny>) -> ResultOrPending {
        let (py, id) = (key.py(), read_id(id)?);
        key::with(key, |key| {
            let call = match self.active(py)? {
                Some(jobs) => jobs.with(|places| places.reserve(key, &id)),
                None => Call::done(Ok(uncounted(self.limit()))),
            };
            PendingCall::begin(py, call, Decision)
        })
    }

    fn release(&self, key: &Bound<'_, PyAny>, id: &Bound<'_, PyAny>) -> ResultOrPending {
        let (py, id) = (key.py(), read_id(id)?);
        key::with(key, |key| {
            let call = match self.active(py)? {
                Some(jobs) => jobs.with(|places| places.release_reservation(key, &id)),
                None => Call::done(Ok(true)),
            };
            PendingCall::begin(py, call, identity)
        })
    }

    fn in_flight(&self, key: &Bound<'_, PyAny>) -> ResultOrPending {
        let py = key.py();
        key::with(key, |key| {
            let call = match self.active(py)? {
                Some(jobs) => jobs.with(|places| places.in_flight(key)),
                None => Call::done(0),
            };
            PendingCall::begin(py, call.map(Ok), identity)
        })
    }

    fn clear(&self, py: Python<'_>) -> ResultOrPending {
        PendingCall::begin(py, self.jobs.with(|places| places.clear()), |_| None::<bool>)
    }

    fn close(&self) {
        self.jobs.close();
    }
}

impl Places {
    /// Returns the limit that a call runs on, or `None` if it is disabled. Under `use_clock`, that is a view with its
    /// clock. Logs the fork warning if it is due.
    fn active(&self, py: Python<'_>) -> PyResult<Option<Cow<'_, Concurrency>>> {
        if !self.warner.is_diverted() {
            return Ok(Some(Cow::Borrowed(&self.jobs)));
        }
        if testing::is_disabled(&self.warner) {
            return Ok(None);
        }
        self.warner.warn_if_forked(py);
        let jobs = match testing::test_clock().filter(|_| !self.has_clock && !self.is_shared) {
            Some(clock) => Cow::Owned(self.jobs.with_clock(clock).map_err(|error| options::failed(py, &error))?),
            None => Cow::Borrowed(&self.jobs),
        };
        Ok(Some(jobs))
    }

    fn begin_acquire(&self, key: &Bound<'_, PyAny>, mode: Mode) -> ResultOrPending {
        let py = key.py();
        key::with(key, |key| {
            let Some(jobs) = self.active(py)? else {
                return Lease { decision: uncounted(self.limit()), held: Mutex::new(None) }.into_py_any(py);
            };
            if self.has_client {
                let call = jobs.with(|places| match mode {
                    Mode::Wait(timeout) => places.acquire(key, timeout),
                    Mode::Request => places.acquire_for_request(key),
                });
                return PendingCall::begin(py, call, |acquired| {
                    Lease::of(acquired.map(|lease| (*lease.decision(), Held::ThroughClient(lease))))
                });
            }
            let call = match mode {
                Mode::Wait(timeout) => jobs.start_acquire(key, timeout),
                Mode::Request => jobs.start_acquire_for_request(key),
            };
            PendingCall::begin(py, call, |acquired| {
                Lease::of(acquired.map(|lease| (*lease.decision(), Held::Renewed(lease))))
            })
        })
    }
}

/// What an acquire does if no place is free.
#[derive(Clone, Copy)]
enum Mode {
    /// It waits until this timeout.
    Wait(Option<Duration>),
    /// It may repeat the check once, for async middleware.
    Request,
}

fn read_id<'a>(given: &'a Bound<'_, PyAny>) -> PyResult<Cow<'a, [u8]>> {
    key::utf8(given.cast::<PyString>().map_err(|_| wrong_type("id", given, r#"a string. Write id="job-1""#))?)
}

/// Returns the decision of a disabled limit.
fn uncounted(limit: u32) -> ratelimit_core::Decision {
    let mut decision = ratelimit_core::Decision::default();
    (decision.limit, decision.remaining, decision.cost) = (limit, limit, 1);
    (decision.retry_after_ms, decision.at_ms) = (Some(0), ratelimit_any::wall_clock_ms());
    decision.decided_by = ratelimit_core::DecidedBy::Nobody;
    decision
}

enum Held {
    Renewed(ratelimit_any::Lease),
    /// Python drives the renewal, because only it can run the commands of the user's client.
    ThroughClient(concurrency::Lease),
}

/// The result of an acquire, which holds a place unless it is a denial. Dropping it starts the release.
#[pyclass(frozen, name = "_Lease", module = "ratelimit._ratelimit")]
pub(crate) struct Lease {
    decision: ratelimit_core::Decision,
    held: Mutex<Option<Held>>,
}

#[pymethods]
impl Lease {
    #[getter]
    fn decision(&self) -> Decision {
        exit::protect_thread();
        Decision(self.decision)
    }

    /// Returns the call that renews an event loop's leases through the user's client, unless it runs already.
    fn renew(&self, loop_id: u64, max_in_flight: usize) -> Option<PendingCall> {
        let Some(Held::ThroughClient(lease)) = &*self.lock() else { return None };
        lease.renew_on(loop_id, max_in_flight).map(PendingCall::unpolled)
    }

    /// Warns that no thread could be started for the call of `renew`.
    fn warn_of_missing_thread(&self, cause: &str) {
        // Outside the lock, because a warning runs Python code. Nobody else has the lease yet.
        let held = self.lock().take();
        if let Some(Held::ThroughClient(lease)) = &held {
            lease.warn_of_missing_thread(&cause);
        }
        *self.lock() = held;
    }

    fn release(&self, py: Python<'_>) -> ResultOrPending {
        // Released outside the lock, because a warning runs Python code.
        let held = self.lock().take();
        let call = match held {
            Some(Held::Renewed(mut lease)) => lease.start_release(),
            Some(Held::ThroughClient(mut lease)) => lease.release(),
            None => Call::done(()),
        };
        PendingCall::begin(py, call.map(Ok), |()| None::<bool>)
    }
}

impl Lease {
    fn of(acquired: Result<(ratelimit_core::Decision, Held), ratelimit_core::Decision>) -> Lease {
        let (decision, held) = acquired.map_or_else(|denial| (denial, None), |(grant, held)| (grant, Some(held)));
        Lease { decision, held: Mutex::new(held) }
    }

    fn lock(&self) -> MutexGuard<'_, Option<Held>> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
