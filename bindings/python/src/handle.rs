//! The base class of the limiters of all stores.

use crate::call::PendingCall;
use crate::cluster::{StatusFields, status_fields};
use crate::decision::Decision;
use crate::decisions::Decisions;
use crate::failure::raise_call;
use crate::fork::ForkWarner;
use crate::key::{self, GivenKey};
use crate::number::{self, Cost};
use crate::options;
use crate::policy::{self, Policy};
use pyo3::exceptions::PyTypeError;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyTuple};
use ratelimit_core::driver::{Operation, Reply};
use ratelimit_core::{Field, KeyRef};
use std::convert::identity;
use std::sync::Arc;

/// A limiter on any store. Its methods return the result if it is available immediately, otherwise a `_Call`.
#[pyclass(frozen, subclass, weakref, name = "_Handle", module = "ratelimit._ratelimit")]
#[derive(Debug)]
pub(crate) struct Handle {
    pub(crate) handle: ratelimit_any::Handle,
    pub(crate) warner: Arc<ForkWarner>,
    /// The options that reopen this limiter in another process, or the reason why it cannot be pickled.
    pub(crate) portable: Result<Py<PyDict>, &'static str>,
    #[pyo3(get, name = "_lockout_ms")]
    lockout_ms: Option<u64>,
    /// Whether checks fail open during a store failure.
    #[pyo3(get, name = "_fails_open")]
    fails_open: bool,
}

pub(crate) type ResultOrPending = PyResult<Py<PyAny>>;

#[pymethods]
impl Handle {
    #[new]
    pub(crate) fn new(policies: &Bound<'_, PyAny>, options: &Bound<'_, PyDict>) -> PyResult<Handle> {
        // Wraps the result of `_view` in a public class.
        if let Ok(view) = policies.cast_exact::<Handle>() {
            return Ok(view.get().with_handle(policies.py(), view.get().handle.clone()));
        }
        let policies = policy::stack(policies)?;
        let handle = options::read(options)?.open(&policies).map_err(|error| options::failed(options.py(), &error))?;
        let portable = handle.why_not_portable().map_or_else(|| Ok(options.clone().unbind()), Err);
        let lockout_ms = options.get_item("lockout_ms")?.map(|ms| ms.extract()).transpose()?;
        let is_shared = handle.is_shared();
        let fails_open = is_shared && options.get_item("on_store_error")?.map_or(Ok(true), |it| it.eq("allow"))?;
        Ok(Handle { warner: Arc::new(ForkWarner::new(is_shared)), handle, portable, lockout_ms, fails_open })
    }

    fn _view(&self, policies: &Bound<'_, PyAny>) -> PyResult<Handle> {
        let view = self.handle.with_policies(&policy::stack(policies)?);
        Ok(self.with_handle(policies.py(), view.map_err(|error| raise_call(policies.py(), &error))?))
    }

    fn _check(&self, key: &Bound<'_, PyAny>, cost: Cost<'_, '_>) -> ResultOrPending {
        self.with(key, |given| {
            PendingCall::begin(key.py(), self.handle.decide(given, cost.read()?, true, None), Decision)
        })
    }

    fn _peek(&self, key: &Bound<'_, PyAny>, cost: Cost<'_, '_>) -> ResultOrPending {
        self.with(key, |given| {
            PendingCall::begin(key.py(), self.handle.decide(given, cost.read()?, false, None), Decision)
        })
    }

    fn _check_many(&self, keys: &Bound<'_, PyAny>, cost: Cost<'_, '_>) -> ResultOrPending {
        self.warner.warn_if_forked(keys.py());
        let items = key::many(keys)?;
        let given = items.iter().map(GivenKey::read).collect::<PyResult<Vec<_>>>()?;
        PendingCall::begin(keys.py(), self.handle.start_many(&given, cost.read()?, None), Decisions)
    }

    fn _consume(&self, key: &Bound<'_, PyAny>, cost: Cost<'_, '_>, timeout: &Bound<'_, PyAny>) -> ResultOrPending {
        let (cost, timeout) = (cost.read()?, number::timeout(timeout)?);
        self.with(key, |given| PendingCall::begin(key.py(), self.handle.wait(given, cost, timeout), Decision))
    }

    fn _remaining(&self, key: &Bound<'_, PyAny>) -> ResultOrPending {
        self.with(key, |given| self.count(key.py(), Operation::Remaining(given)))
    }

    fn _refund(&self, key: &Bound<'_, PyAny>, decision: &Bound<'_, PyAny>) -> ResultOrPending {
        self.with(key, |given| self.count(key.py(), refund(given, decision)?))
    }

    #[pyo3(signature = (key, cost, *now_ms))]
    fn _charge(&self, key: &Bound<'_, PyAny>, cost: Cost<'_, '_>, now_ms: &Bound<'_, PyTuple>) -> ResultOrPending {
        let (at_ms, cost) = (time(now_ms)?, cost.read()?);
        self.with(key, |given| PendingCall::begin(key.py(), self.handle.start_charge(given, cost, at_ms), Decision))
    }

    #[pyo3(signature = (key, decision, cost, *now_ms))]
    fn _settle(
        &self,
        key: &Bound<'_, PyAny>,
        decision: &Bound<'_, PyAny>,
        cost: &Bound<'_, PyAny>,
        now_ms: &Bound<'_, PyTuple>,
    ) -> ResultOrPending {
        let (at_ms, decision) = (time(now_ms)?, Decision::read(decision)?);
        let cost = number::integer_by_rule(cost, Field::Cost, "from 0 to 4294967295")?;
        self.with(key, |given| {
            PendingCall::begin(key.py(), self.handle.start_settle(given, decision, cost, at_ms), identity)
        })
    }

    #[pyo3(signature = (key, seconds, ms, *now_ms))]
    fn _block(
        &self,
        key: &Bound<'_, PyAny>,
        seconds: Option<&Bound<'_, PyAny>>,
        ms: Option<&Bound<'_, PyAny>>,
        now_ms: &Bound<'_, PyTuple>,
    ) -> ResultOrPending {
        let (at_ms, ms) = (time(now_ms)?, number::block_ms(seconds, ms)?);
        self.with(key, |given| PendingCall::begin(key.py(), self.handle.start_block(given, ms, at_ms), Decision))
    }

    fn _undo(&self, key: &Bound<'_, PyAny>, decision: &Bound<'_, PyAny>) -> ResultOrPending {
        let decision = Decision::read(decision)?;
        self.with(key, |given| PendingCall::begin(key.py(), self.handle.start_undo(given, decision, None), identity))
    }

    fn _reset(&self, key: &Bound<'_, PyAny>) -> ResultOrPending {
        let was_stored = |reply: Reply| reply.count() > 0;
        self.with(key, |given| {
            PendingCall::begin(key.py(), self.handle.start(Operation::Reset(given), None), was_stored)
        })
    }

    fn _clear(&self, py: Python<'_>) -> ResultOrPending {
        PendingCall::begin(py, self.handle.start(Operation::Clear, None), |_| None::<bool>)
    }

    fn _ready(&self, timeout: &Bound<'_, PyAny>) -> ResultOrPending {
        PendingCall::begin(timeout.py(), self.handle.start_ready(number::timeout(timeout)?), |()| None::<bool>)
    }

    #[staticmethod]
    fn _validate_timeout(timeout: &Bound<'_, PyAny>) -> PyResult<()> {
        number::timeout(timeout).map(drop)
    }

    /// Cancels all calls that are waiting for permits.
    ///
    /// They raise `RuntimeError`, as does every later call that waits. Other methods keep working.
    fn close(&self) {
        self.handle.close();
    }

    /// Returns the decision counts: allowed, denied, saturated, exceeds_limit, then busy and failed among those.
    fn _counts(&self) -> [u64; 6] {
        let stats = self.handle.stats();
        [stats.allowed, stats.denied, stats.saturated, stats.exceeds_limit, stats.busy, stats.failed]
    }

    /// Returns the current and the maximum number of keys, or None for a remote store.
    fn _size(&self) -> Option<(u64, u64)> {
        let max_identities = self.handle.capabilities().max_identities()?;
        Some((self.handle.start(Operation::Len, None).wait().ok()?.count(), max_identities))
    }

    /// Returns the fields of `ClusterStatus`, or None if the store is not a cluster.
    fn _cluster_status(&self) -> Option<StatusFields> {
        self.handle.cluster_status().map(status_fields)
    }

    /// The limiter's policies. `Decision.policy` is an index into this tuple.
    #[getter]
    fn policies<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyTuple>> {
        PyTuple::new(py, self.handle.policies().iter().map(policy::wrap).collect::<Vec<Policy>>())
    }

    #[getter]
    fn _name(&self) -> &str {
        self.handle.name()
    }

    /// Whether other processes can share the counters.
    #[getter]
    fn _is_shared(&self) -> bool {
        self.handle.is_shared()
    }

    fn __getnewargs_ex__<'py>(&self, py: Python<'py>) -> PyResult<((Bound<'py, PyTuple>,), Bound<'py, PyDict>)> {
        let advice = "Make it in each process, or use a folder or Redis";
        let reject = |why| PyTypeError::new_err(format!("cannot pickle this limiter: {why}. {advice}"));
        Ok(((self.policies(py)?,), self.portable.as_ref().map_err(reject)?.bind(py).copy()?))
    }
}

impl Handle {
    /// Returns a copy of this limiter that uses another handle to the same counters.
    fn with_handle(&self, py: Python<'_>, handle: ratelimit_any::Handle) -> Handle {
        let portable = self.portable.as_ref().map(|options| options.clone_ref(py)).map_err(|why| *why);
        Handle { handle, warner: Arc::clone(&self.warner), portable, ..*self }
    }

    fn with(&self, key: &Bound<'_, PyAny>, run: impl Fn(KeyRef<'_>) -> ResultOrPending) -> ResultOrPending {
        self.warner.warn_if_forked(key.py());
        key::with(key, run)
    }

    fn count(&self, py: Python<'_>, operation: Operation<KeyRef<'_>>) -> ResultOrPending {
        PendingCall::begin(py, self.handle.start(operation, None), Reply::count)
    }
}

pub(crate) fn refund<'a>(key: KeyRef<'a>, given: &Bound<'_, PyAny>) -> PyResult<Operation<KeyRef<'a>>> {
    Ok(Operation::Refund { key, decision: *Decision::read(given)? })
}

/// Reads the optional trailing `now_ms`. An explicit `None` is an error.
fn time(now_ms: &Bound<'_, PyTuple>) -> PyResult<Option<u64>> {
    number::time(now_ms.iter().next().as_ref())
}
