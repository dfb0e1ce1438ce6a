//! The native `Limiter` class.

use crate::arrays::{self, KeyArray};
use crate::decision::Decision;
use crate::decisions::Decisions;
use crate::exit;
use crate::failure::{self, raise_call, wrong_type};
use crate::handle::{Handle, refund};
use crate::key::{self, GivenKey};
use crate::number::{Cost, integer, time};
use crate::opening::{Opening, has_own_init};
use crate::options;
use pyo3::exceptions::{PyTypeError, PyValueError};
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyDict, PyList, PyString, PyTuple, PyType};
use ratelimit_core::driver::{Operation, Reply};
use ratelimit_core::{Field, KeyRef};
use std::borrow::Cow;
use std::sync::Arc;

/// The native base class of `ratelimit.Limiter`.
#[pyclass(frozen, subclass, extends = Handle, module = "ratelimit._ratelimit")]
#[derive(Debug)]
pub(crate) struct Limiter {
    /// The base class's state. Its store is memory or a file store, so calls complete immediately.
    opening: Arc<Opening>,
}

#[pymethods]
impl Limiter {
    #[new]
    #[classmethod]
    #[pyo3(
        signature = (*args, **options),
        text_signature = "(policies, /, *, max_identities=100000, max_waiters=10000, clock=None, name=None, \
            path=None, deadline_ms=1000, on_store_error='local', lockout_ms=None)"
    )]
    fn new(
        class: &Bound<'_, PyType>,
        args: &Bound<'_, PyTuple>,
        options: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<PyClassInitializer<Limiter>> {
        exit::protect_thread();
        let base = match args.iter_borrowed().next().and_then(|first| Handle::sharing(&first)) {
            Some(view) => view,
            None if has_own_init(class)? => Handle::_deferred(&class.getattr("_open_handle")?, args, options)?,
            None => Limiter::_open_handle(args, options)?,
        };
        let limiter = Limiter { opening: Arc::clone(&base.opening) };
        Ok(PyClassInitializer::from(base).add_subclass(limiter))
    }

    #[staticmethod]
    #[pyo3(signature = (*args, **options))]
    fn _open_handle<'py>(args: &Bound<'py, PyTuple>, options: Option<&Bound<'py, PyDict>>) -> PyResult<Handle> {
        let missing =
            |_| PyTypeError::new_err("policies is missing, must be the first argument: Limiter(\"5/minute\")");
        let policies = args.get_item(0).map_err(missing)?;
        let options = options::of_limiter(args.py(), options)?;
        options::reject_positional(&policies, &args.get_slice(1, args.len()))?;
        Handle::new(&policies, &options)
    }

    /// Takes `cost` permits if they are available, without waiting.
    ///
    /// Args:
    ///     key: Who or what is limited: a str, int, bytes, UUID, or a tuple of these. A str is the same key as its
    ///         UTF-8 bytes, and an int or UUID the same as its `str`.
    ///     cost: The number of permits, 1 to 2**32 - 1. Defaults to 1.
    ///
    /// Returns:
    ///     The decision, which is truthy if the call is allowed. A denial is not an exception.
    ///
    /// Raises:
    ///     ValueError: An argument is out of range. No counter changes.
    ///     TypeError: An argument has the wrong type. No counter changes.
    ///
    /// Examples:
    ///     >>> limiter = Limiter("1/hour")
    ///     >>> bool(limiter.check("ada")), bool(limiter.check("ada")), bool(limiter.check(("ada", b"POST")))
    ///     (True, False, True)
    #[pyo3(signature = (key, cost = Cost(None)), text_signature = "($self, key, cost=1)")]
    fn check<'py>(&self, key: &Bound<'py, PyAny>, cost: Cost<'_, '_>) -> PyResult<Bound<'py, Decision>> {
        self.opening.get()?.check(key, &cost, |decision| Decision::object(key.py(), decision))
    }

    /// Takes `cost` permits if they are available at the time `now_ms`.
    ///
    /// Time never goes backwards for a key, so an earlier time yields no extra permits. A time far in the future blocks
    /// keys until then, or until `clear` is called.
    ///
    /// Args:
    ///     key: Who or what is limited: a str, int, bytes, UUID, or a tuple of these.
    ///     now_ms: The time to use instead of the clock, in milliseconds, 0 to 2**52 - 1. Never use untrusted input.
    ///     cost: The number of permits, 1 to 2**32 - 1. Defaults to 1.
    ///
    /// Returns:
    ///     The decision, which is truthy if the call is allowed. A denial is not an exception.
    ///
    /// Examples:
    ///     >>> Limiter("2/minute").check_at("ada", 15_000, cost=2).reset_after
    ///     45.0
    #[pyo3(signature = (key, now_ms, cost = Cost(None)), text_signature = "($self, key, now_ms, cost=1)")]
    fn check_at<'py>(
        &self,
        key: &Bound<'py, PyAny>,
        now_ms: &Bound<'_, PyAny>,
        cost: Cost<'_, '_>,
    ) -> PyResult<Bound<'py, Decision>> {
        Decision::object(key.py(), self.decide(key, Some(now_ms), &cost, true)?)
    }

    /// Takes `cost` permits if they are available, and returns whether the call is allowed.
    ///
    /// Args:
    ///     key: Who or what is limited: a str, int, bytes, UUID, or a tuple of these.
    ///     cost: The number of permits, 1 to 2**32 - 1. Defaults to 1.
    ///
    /// Examples:
    ///     >>> limiter = Limiter("1/hour")
    ///     >>> limiter.allow("ada"), limiter.allow("ada")
    ///     (True, False)
    #[pyo3(signature = (key, cost = Cost(None)), text_signature = "($self, key, cost=1)")]
    fn allow(&self, key: &Bound<'_, PyAny>, cost: Cost<'_, '_>) -> PyResult<bool> {
        self.opening.get()?.check(key, &cost, |decision| Ok(decision.is_allowed()))
    }

    /// Checks several keys in order, reading the clock once.
    ///
    /// Args:
    ///     keys: Any iterable of keys, or a numpy array of dtype `S` or `uint64`, which is not copied. A key that
    ///         appears twice is checked twice.
    ///     cost: The number of permits for each key, 1 to 2**32 - 1. Defaults to 1.
    ///
    /// Returns:
    ///     One decision per key, in the same order. For a numpy array the result is a `DecisionArrays`.
    ///
    /// Raises:
    ///     ValueError: An argument is out of range. No counter changes.
    ///     TypeError: An argument has the wrong type. No counter changes.
    ///
    /// Examples:
    ///     >>> limiter = Limiter("2/hour")
    ///     >>> [decision.remaining for decision in limiter.check_many(["ada", "bob", "ada"])]
    ///     [1, 1, 0]
    #[pyo3(signature = (keys, cost = Cost(None)), text_signature = "($self, keys, cost=1)")]
    fn check_many<'py>(&self, keys: &Bound<'py, PyAny>, cost: Cost<'_, '_>) -> PyResult<Bound<'py, PyAny>> {
        let py = keys.py();
        exit::protect_thread();
        let handle = &*self.handle(py)?;
        if let Ok(list) = keys.cast::<PyList>() {
            return check_list(handle, &list.to_tuple(), &cost);
        }
        if let Some(array) = arrays::as_array(keys)? {
            // Read the cost first: its `__index__` can run code that reallocates the array.
            let cost = cost.read()?;
            let array = KeyArray::read(&array)?;
            return Ok(Bound::new(py, arrays::check_many(handle, &array, cost)?)?.into_any());
        }
        check_list(handle, &PyTuple::new(py, key::many(keys)?)?, &cost)
    }

    /// Previews a check without taking any permits.
    ///
    /// Args:
    ///     key: Who or what is limited: a str, int, bytes, UUID, or a tuple of these.
    ///     cost: The number of permits, 1 to 2**32 - 1. Defaults to 1.
    ///
    /// Returns:
    ///     The decision that `check` would return. `remaining` already has the cost subtracted.
    ///
    /// Examples:
    ///     >>> limiter = Limiter("2/hour")
    ///     >>> limiter.peek("ada").remaining, limiter.peek("ada").remaining, len(limiter)
    ///     (1, 1, 0)
    #[pyo3(signature = (key, cost = Cost(None)), text_signature = "($self, key, cost=1)")]
    fn peek<'py>(&self, key: &Bound<'py, PyAny>, cost: Cost<'_, '_>) -> PyResult<Bound<'py, Decision>> {
        Decision::object(key.py(), self.decide(key, None, &cost, false)?)
    }

    /// Previews a check at the time `now_ms` without taking any permits.
    ///
    /// Args:
    ///     key: Who or what is limited: a str, int, bytes, UUID, or a tuple of these.
    ///     now_ms: The time to use instead of the clock, in milliseconds, 0 to 2**52 - 1. Never use untrusted input.
    ///     cost: The number of permits, 1 to 2**32 - 1. Defaults to 1.
    ///
    /// Returns:
    ///     The decision that `check_at` would return.
    #[pyo3(signature = (key, now_ms, cost = Cost(None)), text_signature = "($self, key, now_ms, cost=1)")]
    fn peek_at<'py>(
        &self,
        key: &Bound<'py, PyAny>,
        now_ms: &Bound<'_, PyAny>,
        cost: Cost<'_, '_>,
    ) -> PyResult<Bound<'py, Decision>> {
        Decision::object(key.py(), self.decide(key, Some(now_ms), &cost, false)?)
    }

    /// Returns the number of permits available to a key, without taking any.
    ///
    /// It is 0 for a new key while the limiter is saturated.
    ///
    /// Args:
    ///     key: Who or what is limited: a str, int, bytes, UUID, or a tuple of these.
    ///
    /// Returns:
    ///     The largest cost that `check` would allow now. Other callers can take these permits before you do.
    ///
    /// Examples:
    ///     >>> limiter = Limiter("5/hour")
    ///     >>> bool(limiter.check("ada", 2)), limiter.remaining("ada")
    ///     (True, 3)
    fn remaining(&self, key: &Bound<'_, PyAny>) -> PyResult<u32> {
        key::with(key, |given| self.run(key.py(), Operation::Remaining(given), None).map(Reply::permits))
    }

    /// Returns the number of permits available to a key at the time `now_ms`, without taking any.
    ///
    /// Args:
    ///     key: Who or what is limited: a str, int, bytes, UUID, or a tuple of these.
    ///     now_ms: The time to use instead of the clock, in milliseconds, 0 to 2**52 - 1. Never use untrusted input.
    fn remaining_at(&self, key: &Bound<'_, PyAny>, now_ms: &Bound<'_, PyAny>) -> PyResult<u32> {
        key::with(key, |given| self.run(key.py(), Operation::Remaining(given), Some(now_ms)).map(Reply::permits))
    }

    /// Refunds the permits that an allowed decision took.
    ///
    /// The permits of a window that has ended are not refunded. A key never rises above its limit, even if a decision
    /// is refunded twice.
    ///
    /// Args:
    ///     key: The key that was checked.
    ///     decision: The decision that took the permits.
    ///
    /// Returns:
    ///     The number of permits refunded, 0 for a denial.
    ///
    /// Examples:
    ///     >>> limiter = Limiter("2/hour")
    ///     >>> decision = limiter.check("ada")
    ///     >>> limiter.refund("ada", decision), limiter.remaining("ada")
    ///     (1, 2)
    fn refund(&self, key: &Bound<'_, PyAny>, decision: &Bound<'_, PyAny>) -> PyResult<u32> {
        key::with(key, |given| self.run(key.py(), refund(given, decision)?, None).map(Reply::permits))
    }

    /// Refunds the permits that an allowed decision took, at the time `now_ms`.
    ///
    /// The permits of a window that has ended are not refunded. A key never rises above its limit, even if a decision
    /// is refunded twice.
    ///
    /// Args:
    ///     key: The key that was checked.
    ///     decision: The decision that took the permits.
    ///     now_ms: The time to use instead of the clock, in milliseconds, 0 to 2**52 - 1. Never use untrusted input.
    ///
    /// Returns:
    ///     The number of permits refunded, 0 for a denial.
    fn refund_at(
        &self,
        key: &Bound<'_, PyAny>,
        decision: &Bound<'_, PyAny>,
        now_ms: &Bound<'_, PyAny>,
    ) -> PyResult<u32> {
        key::with(key, |given| self.run(key.py(), refund(given, decision)?, Some(now_ms)).map(Reply::permits))
    }

    /// Deletes a key's counters and lifts its block.
    ///
    /// Args:
    ///     key: Who or what is limited: a str, int, bytes, UUID, or a tuple of these.
    ///
    /// Returns:
    ///     Whether the key was stored.
    ///
    /// Examples:
    ///     >>> limiter = Limiter("1/hour")
    ///     >>> limiter.allow("ada"), limiter.reset("ada"), limiter.allow("ada"), limiter.reset("bob")
    ///     (True, True, True, False)
    fn reset(&self, key: &Bound<'_, PyAny>) -> PyResult<bool> {
        key::with(key, |given| Ok(self.run(key.py(), Operation::Reset(given), None)?.count() > 0))
    }

    /// Evicts all keys that are back at their full limit.
    ///
    /// Other calls also sweep incrementally, so calling this is optional.
    ///
    /// Returns:
    ///     The number of keys evicted, excluding those that an incremental sweep in progress had yet to evict.
    ///
    /// Examples:
    ///     >>> clock = ManualClock()
    ///     >>> limiter = Limiter("1/second", clock=clock)
    ///     >>> limiter.allow("ada"), limiter.sweep()
    ///     (True, 0)
    ///     >>> clock.advance(1_000)
    ///     >>> limiter.sweep()
    ///     1
    fn sweep(&self, py: Python<'_>) -> PyResult<u64> {
        self.run(py, Operation::Sweep, None).map(Reply::count)
    }

    /// Evicts all keys that are back at their full limit at the time `now_ms`.
    ///
    /// Later calls never use an earlier time.
    ///
    /// Args:
    ///     now_ms: The time to use instead of the clock, in milliseconds, 0 to 2**52 - 1. Never use untrusted input.
    ///
    /// Returns:
    ///     The number of keys evicted.
    fn sweep_at(&self, now_ms: &Bound<'_, PyAny>) -> PyResult<u64> {
        self.run(now_ms.py(), Operation::Sweep, Some(now_ms)).map(Reply::count)
    }

    /// Deletes all keys and forgets the latest time seen. `stats` is not reset.
    fn clear(&self, py: Python<'_>) -> PyResult<()> {
        let handle = self.opening.get()?.with_test_clock(py)?;
        handle.start(Operation::Clear, None).wait().map(drop).map_err(|error| raise_call(py, &error))
    }

    /// Serializes all keys and their counters, for `restore`.
    ///
    /// The snapshot contains the keys themselves, up to 64 bytes each, so protect it as you would the keys.
    ///
    /// Returns:
    ///     A snapshot that this and every later version of the package can read.
    ///
    /// Raises:
    ///     ValueError: The limiter has a `path`.
    ///
    /// Examples:
    ///     >>> limiter = Limiter("2/hour")
    ///     >>> limiter.allow("ada")
    ///     True
    ///     >>> restarted = Limiter("2/hour")
    ///     >>> restarted.restore(limiter.save()).keys, restarted.remaining("ada")
    ///     (1, 1)
    fn save<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        let handle = self.opening.get()?.with_test_clock(py)?;
        Ok(PyBytes::new(py, &Limiter::in_memory(&handle)?.save()))
    }

    /// Restores a snapshot. Returns the number of keys now stored and of policies that were reset.
    #[pyo3(signature = (data, now_ms = None))]
    fn _restore(&self, data: &Bound<'_, PyAny>, now_ms: Option<&Bound<'_, PyAny>>) -> PyResult<(u64, usize)> {
        let handle = self.opening.get()?.with_test_clock(data.py())?;
        let limiter = Limiter::in_memory(&handle)?;
        let bytes = data.cast::<PyBytes>().map_err(|_| wrong_type("data", data, "bytes"))?.as_bytes();
        let restored = match now_ms {
            Some(now_ms) => limiter.restore_at(bytes, integer(now_ms, Field::NowMs)?),
            None => limiter.restore(bytes),
        };
        let restored = restored.map_err(|error| failure::raise_restore(data.py(), &error))?;
        Ok((restored.keys, restored.changed_policies))
    }

    /// The maximum number of keys. At capacity, new keys are denied as `"saturated"`.
    #[getter]
    fn max_identities(&self) -> PyResult<u64> {
        Ok(self.opening.get()?.handle.capabilities().max_identities().unwrap_or_default())
    }

    fn __len__(&self) -> PyResult<usize> {
        let keys = self.opening.get()?.handle.start(Operation::Len, None).wait().map_or(0, Reply::count);
        Ok(usize::try_from(keys).unwrap_or(usize::MAX))
    }

    fn __bool__(&self) -> bool {
        true
    }

    fn __repr__(&self, py: Python<'_>) -> PyResult<String> {
        let opened = self.opening.get()?;
        let policies: Vec<String> = opened.handle.policies().iter().map(ToString::to_string).collect();
        let start = format!("Limiter('{}', max_identities={}", policies.join("; "), self.max_identities()?);
        let Ok(options) = &opened.portable else { return Ok(start + ")") };
        let (name, path) = (PyString::new(py, opened.handle.name()), options.bind(py).as_any().get_item("path")?);
        Ok(format!("{start}, name={}, path={})", name.repr()?.to_string_lossy(), crate::failure::shown(&path)))
    }
}

impl Limiter {
    /// Returns the handle for an operation, after the fork warning if it is due.
    #[inline(always)]
    fn handle(&self, py: Python<'_>) -> PyResult<Cow<'_, ratelimit_any::Handle>> {
        self.opening.get()?.active(py)
    }

    #[inline(never)]
    fn decide(
        &self,
        key: &Bound<'_, PyAny>,
        now_ms: Option<&Bound<'_, PyAny>>,
        cost: &Cost<'_, '_>,
        take: bool,
    ) -> PyResult<ratelimit_core::Decision> {
        let handle = self.handle(key.py())?;
        key::with(key, |given| {
            let at_ms = time(now_ms)?;
            handle.decide(given, cost.read()?, take, at_ms).wait().map_err(|error| raise_call(key.py(), &error))
        })
    }

    fn run(
        &self,
        py: Python<'_>,
        operation: Operation<KeyRef<'_>>,
        now_ms: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Reply> {
        self.handle(py)?.start(operation, time(now_ms)?).wait().map_err(|error| raise_call(py, &error))
    }

    /// Returns the limiter for `save` and `restore`.
    fn in_memory(handle: &ratelimit_any::Handle) -> PyResult<&ratelimit_core::Limiter> {
        let rule = "a limiter with a path keeps its counts in that folder, so it cannot be saved or restored";
        handle.memory().ok_or_else(|| PyValueError::new_err(rule))
    }
}

/// Checks keys in a tuple, which cannot change during the call.
fn check_list<'py>(
    handle: &ratelimit_any::Handle,
    keys: &Bound<'py, PyTuple>,
    cost: &Cost<'_, '_>,
) -> PyResult<Bound<'py, PyAny>> {
    let items: Vec<_> = keys.iter_borrowed().collect();
    // Preallocated, because `map_while` has no useful size hint.
    let mut texts = Vec::with_capacity(items.len());
    texts.extend(items.iter().map_while(|key| key::text(key)));
    let decisions = if texts.len() == items.len() {
        handle.check_many(&texts, cost.read()?)
    } else {
        let given = items.iter().map(|key| GivenKey::read(key)).collect::<PyResult<Vec<_>>>()?;
        handle.check_many(&given, cost.read()?)
    };
    Ok(Bound::new(keys.py(), Decisions(decisions.wait().map_err(|error| raise_call(keys.py(), &error))?))?.into_any())
}
