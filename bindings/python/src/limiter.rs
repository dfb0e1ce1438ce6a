//! The limiter, with keys and numbers from Python.

use crate::arrays::{self, KeyArray};
use crate::decision::Decision;
use crate::decisions::Decisions;
use crate::failure::{self, OrRaise, raise_call, wrong_type};
use crate::fork::ForkWarner;
use crate::handle::{Handle, refund};
use crate::key::{self, GivenKey};
use crate::number::{Cost, integer, time};
use crate::options;
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyDict, PyList, PyString, PyTuple};
use ratelimit_core::driver::{Operation, Reply};
use ratelimit_core::{Field, KeyRef};
use std::sync::Arc;

/// The limiter in Rust. `ratelimit.Limiter` is the public class.
#[pyclass(frozen, subclass, extends = Handle, module = "ratelimit._ratelimit")]
#[derive(Debug)]
pub(crate) struct Limiter {
    /// The same as in the base class. It is in memory or in a folder, so it answers at once.
    limiter: ratelimit_any::Handle,
    warner: Arc<ForkWarner>,
}

#[pymethods]
impl Limiter {
    #[new]
    #[pyo3(
        signature = (policies, /, *more, **options),
        text_signature = "(policies, /, *, max_identities=100000, max_waiters=10000, clock=None, name=None, \
            path=None, deadline_ms=1000, on_store_error='allow', lockout_ms=None)"
    )]
    fn new<'py>(
        policies: &Bound<'py, PyAny>,
        more: &Bound<'py, PyTuple>,
        options: Option<&Bound<'py, PyDict>>,
    ) -> PyResult<PyClassInitializer<Limiter>> {
        let options = options::of_limiter(policies.py(), options)?;
        options::reject_positional(policies, more)?;
        let base = Handle::new(policies, &options)?;
        let limiter = Limiter { limiter: base.handle.clone(), warner: Arc::clone(&base.warner) };
        Ok(PyClassInitializer::from(base).add_subclass(limiter))
    }

    /// Decides now, and takes `cost` permits if the answer is yes.
    ///
    /// `key` is a str (counted as its UTF-8), an int (as its digits), bytes or a tuple of these. `cost` is an
    /// integer from 1 to 2**32 - 1. A wrong value raises ValueError, a wrong type TypeError, and no count changes then.
    /// A refusal is not an error: it is a decision that is false.
    ///
    /// >>> limiter = Limiter("1/hour")
    /// >>> bool(limiter.check("ada")), bool(limiter.check("ada")), bool(limiter.check(("ada", b"POST")))
    /// (True, False, True)
    #[pyo3(signature = (key, cost = Cost(None)), text_signature = "($self, key, cost=1)")]
    fn check<'py>(&self, key: &Bound<'py, PyAny>, cost: Cost<'_, '_>) -> PyResult<Bound<'py, Decision>> {
        let Some(limiter) = self.limiter.memory() else {
            return Decision::object(key.py(), self.decide(key, None, &cost, true)?);
        };
        self.warner.warn_if_forked(key.py());
        key::with(key, |given| match cost.is_omitted() {
            true => Decision::object(key.py(), limiter.check(given)),
            false => Decision::object(key.py(), limiter.check_cost(given, cost.read()?).or_raise(key.py())?),
        })
    }

    /// Does the same as `check` at your own time `now_ms`: an integer of milliseconds, 0 to 2**52 - 1.
    ///
    /// Time never goes back for a key, so an older time gives no new permits. Never pass a time that came from outside:
    /// a time far in the future blocks keys until then. `clear` ends that.
    ///
    /// >>> Limiter("2/minute").check_at("ada", 15_000, cost=2).reset_after
    /// 45.0
    #[pyo3(signature = (key, now_ms, cost = Cost(None)), text_signature = "($self, key, now_ms, cost=1)")]
    fn check_at<'py>(
        &self,
        key: &Bound<'py, PyAny>,
        now_ms: &Bound<'_, PyAny>,
        cost: Cost<'_, '_>,
    ) -> PyResult<Bound<'py, Decision>> {
        Decision::object(key.py(), self.decide(key, Some(now_ms), &cost, true)?)
    }

    /// Does the same as `check`, but returns only whether it was allowed.
    ///
    /// >>> limiter = Limiter("1/hour")
    /// >>> limiter.allow("ada"), limiter.allow("ada")
    /// (True, False)
    #[pyo3(signature = (key, cost = Cost(None)), text_signature = "($self, key, cost=1)")]
    fn allow(&self, key: &Bound<'_, PyAny>, cost: Cost<'_, '_>) -> PyResult<bool> {
        self.warner.warn_if_forked(key.py());
        match (self.limiter.memory(), cost.is_omitted()) {
            (Some(limiter), true) => key::with(key, |given| Ok(limiter.allow(given))),
            (Some(limiter), false) => key::with(key, |given| {
                limiter.check_cost(given, cost.read()?).map(|decision| decision.is_allowed()).or_raise(key.py())
            }),
            (None, _) => self.allow_in_file_store(key, cost),
        }
    }

    /// Checks keys in their order, with one reading of the clock. A key that is there twice is checked twice.
    ///
    /// Takes any iterable of keys, and returns their decisions in the same order. For a numpy array of dtype S or
    /// uint64 the decisions are arrays, and the keys are not copied. A wrong key or cost raises as in `check`, and then
    /// no count changes.
    ///
    /// >>> limiter = Limiter("2/hour")
    /// >>> [decision.remaining for decision in limiter.check_many(["ada", "bob", "ada"])]
    /// [1, 1, 0]
    #[pyo3(signature = (keys, cost = Cost(None)), text_signature = "($self, keys, cost=1)")]
    fn check_many<'py>(&self, keys: &Bound<'py, PyAny>, cost: Cost<'_, '_>) -> PyResult<Bound<'py, PyAny>> {
        let py = keys.py();
        self.warner.warn_if_forked(py);
        if let Ok(list) = keys.cast::<PyList>() {
            return self.check_list(&list.to_tuple(), &cost);
        }
        if let Some(array) = arrays::as_array(keys)? {
            // The cost first: reading it can run code that moves the array.
            let cost = cost.read()?;
            let array = KeyArray::read(&array)?;
            return Ok(Bound::new(py, arrays::check_many(&self.limiter, &array, cost)?)?.into_any());
        }
        self.check_list(&PyTuple::new(py, key::many(keys)?)?, &cost)
    }

    /// Returns the decision that `check` would return, and takes nothing.
    ///
    /// >>> limiter = Limiter("2/hour")
    /// >>> limiter.peek("ada").remaining, limiter.peek("ada").remaining, len(limiter)
    /// (1, 1, 0)
    #[pyo3(signature = (key, cost = Cost(None)), text_signature = "($self, key, cost=1)")]
    fn peek<'py>(&self, key: &Bound<'py, PyAny>, cost: Cost<'_, '_>) -> PyResult<Bound<'py, Decision>> {
        Decision::object(key.py(), self.decide(key, None, &cost, false)?)
    }

    /// Does the same as `peek` at your own time `now_ms`.
    #[pyo3(signature = (key, now_ms, cost = Cost(None)), text_signature = "($self, key, now_ms, cost=1)")]
    fn peek_at<'py>(
        &self,
        key: &Bound<'py, PyAny>,
        now_ms: &Bound<'_, PyAny>,
        cost: Cost<'_, '_>,
    ) -> PyResult<Bound<'py, Decision>> {
        Decision::object(key.py(), self.decide(key, Some(now_ms), &cost, false)?)
    }

    /// Returns the largest cost that `check` would allow now; 0 also for a new key if the limiter is full.
    ///
    /// Other threads may take permits before you use the answer. To take permits, call `check`.
    ///
    /// >>> limiter = Limiter("5/hour")
    /// >>> bool(limiter.check("ada", 2)), limiter.remaining("ada")
    /// (True, 3)
    fn remaining(&self, key: &Bound<'_, PyAny>) -> PyResult<u32> {
        key::with(key, |given| self.run(key.py(), Operation::Remaining(given), None).map(Reply::permits))
    }

    /// Does the same as `remaining` at your own time `now_ms`.
    fn remaining_at(&self, key: &Bound<'_, PyAny>, now_ms: &Bound<'_, PyAny>) -> PyResult<u32> {
        key::with(key, |given| self.run(key.py(), Operation::Remaining(given), Some(now_ms)).map(Reply::permits))
    }

    /// Gives back what an allowed decision took, unless time has given it back already.
    ///
    /// Returns the number of permits that were given back, 0 for a refusal. No key can get more than its limit by this,
    /// even if a decision is refunded twice.
    ///
    /// >>> limiter = Limiter("2/hour")
    /// >>> decision = limiter.check("ada")
    /// >>> limiter.refund("ada", decision), limiter.remaining("ada")
    /// (1, 2)
    fn refund(&self, key: &Bound<'_, PyAny>, decision: &Bound<'_, PyAny>) -> PyResult<u32> {
        key::with(key, |given| self.run(key.py(), refund(given, decision)?, None).map(Reply::permits))
    }

    /// Does the same as `refund` at your own time `now_ms`.
    fn refund_at(
        &self,
        key: &Bound<'_, PyAny>,
        decision: &Bound<'_, PyAny>,
        now_ms: &Bound<'_, PyAny>,
    ) -> PyResult<u32> {
        key::with(key, |given| self.run(key.py(), refund(given, decision)?, Some(now_ms)).map(Reply::permits))
    }

    /// Forgets a key and what it has used. Returns whether the limiter held the key.
    ///
    /// >>> limiter = Limiter("1/hour")
    /// >>> limiter.allow("ada"), limiter.reset("ada"), limiter.allow("ada"), limiter.reset("bob")
    /// (True, True, True, False)
    fn reset(&self, key: &Bound<'_, PyAny>) -> PyResult<bool> {
        key::with(key, |given| Ok(self.run(key.py(), Operation::Reset(given), None)?.count() > 0))
    }

    /// Removes all keys that have their whole limit again, and returns how many.
    ///
    /// Other calls do this too, a few keys at a time. Keys that such a sweep has still to remove are not counted here.
    ///
    /// >>> clock = ManualClock()
    /// >>> limiter = Limiter("1/second", clock=clock)
    /// >>> limiter.allow("ada"), limiter.sweep()
    /// (True, 0)
    /// >>> clock.advance(1_000)
    /// >>> limiter.sweep()
    /// 1
    fn sweep(&self, py: Python<'_>) -> PyResult<u64> {
        self.run(py, Operation::Sweep, None).map(Reply::count)
    }

    /// Does the same as `sweep` at your own time `now_ms`. Later calls use no earlier time.
    fn sweep_at(&self, now_ms: &Bound<'_, PyAny>) -> PyResult<u64> {
        self.run(now_ms.py(), Operation::Sweep, Some(now_ms)).map(Reply::count)
    }

    /// Forgets all keys and times. The counts of `stats` stay.
    fn clear(&self, py: Python<'_>) -> PyResult<()> {
        self.run(py, Operation::Clear, None).map(drop)
    }

    /// Returns the keys and what they have used as bytes, for `restore`.
    ///
    /// Each later version of the package reads them. They contain the keys themselves, up to 64 bytes of each, so keep
    /// them as safely as the keys.
    ///
    /// >>> limiter = Limiter("2/hour")
    /// >>> limiter.allow("ada")
    /// True
    /// >>> restarted = Limiter("2/hour")
    /// >>> restarted.restore(limiter.save()).keys, restarted.remaining("ada")
    /// (1, 1)
    fn save<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        self.warner.warn_if_forked(py);
        Ok(PyBytes::new(py, &self.in_memory()?.save()))
    }

    /// Restores saved bytes; returns how many keys there are now, and how many policies start again.
    #[pyo3(signature = (data, now_ms = None))]
    fn _restore(&self, data: &Bound<'_, PyAny>, now_ms: Option<&Bound<'_, PyAny>>) -> PyResult<(u64, usize)> {
        self.warner.warn_if_forked(data.py());
        let limiter = self.in_memory()?;
        let bytes = data.cast::<PyBytes>().map_err(|_| wrong_type("data", data, "bytes"))?.as_bytes();
        let restored = match now_ms {
            Some(now_ms) => limiter.restore_at(bytes, integer(now_ms, Field::NowMs)?),
            None => limiter.restore(bytes),
        };
        let restored = restored.map_err(|error| failure::raise_restore(data.py(), &error))?;
        Ok((restored.keys, restored.changed_policies))
    }

    /// How many keys the limiter may hold. When it is full, a new key gets the answer `"saturated"`.
    #[getter]
    fn max_identities(&self) -> u64 {
        self.limiter.capabilities().max_identities().unwrap_or_default()
    }

    fn __len__(&self) -> usize {
        let keys = self.limiter.start(Operation::Len, None).wait().map_or(0, Reply::count);
        usize::try_from(keys).unwrap_or(usize::MAX)
    }

    fn __bool__(&self) -> bool {
        true
    }

    fn __repr__(slf: &Bound<'_, Limiter>) -> PyResult<String> {
        let (py, this) = (slf.py(), slf.get());
        let policies: Vec<String> = this.limiter.policies().iter().map(ToString::to_string).collect();
        let start = format!("Limiter('{}', max_identities={}", policies.join("; "), this.max_identities());
        let Ok(options) = &slf.as_super().get().portable else { return Ok(start + ")") };
        let (name, path) = (PyString::new(py, this.limiter.name()), options.bind(py).as_any().get_item("path")?);
        Ok(format!("{start}, name={}, path={})", name.repr()?, path.repr()?))
    }
}

impl Limiter {
    /// Returns the limiter if it is in memory, and has no fork to warn of.
    #[inline(always)]
    pub(crate) fn plain(&self) -> Option<&ratelimit_core::Limiter> {
        self.limiter.memory().filter(|_| !self.warner.has_forked())
    }

    /// A function of its own, so that `allow` in memory does not copy its result.
    #[cold]
    #[inline(never)]
    fn allow_in_file_store(&self, key: &Bound<'_, PyAny>, cost: Cost<'_, '_>) -> PyResult<bool> {
        Ok(self.decide(key, None, &cost, true)?.is_allowed())
    }

    #[inline(never)]
    fn decide(
        &self,
        key: &Bound<'_, PyAny>,
        now_ms: Option<&Bound<'_, PyAny>>,
        cost: &Cost<'_, '_>,
        take: bool,
    ) -> PyResult<ratelimit_core::Decision> {
        self.warner.warn_if_forked(key.py());
        key::with(key, |given| {
            let at_ms = time(now_ms)?;
            self.limiter.decide(given, cost.read()?, take, at_ms).wait().map_err(|error| raise_call(key.py(), &error))
        })
    }

    fn run(
        &self,
        py: Python<'_>,
        operation: Operation<KeyRef<'_>>,
        now_ms: Option<&Bound<'_, PyAny>>,
    ) -> PyResult<Reply> {
        self.warner.warn_if_forked(py);
        self.limiter.start(operation, time(now_ms)?).wait().map_err(|error| raise_call(py, &error))
    }

    /// Returns the limiter for `save` and `restore`.
    fn in_memory(&self) -> PyResult<&ratelimit_core::Limiter> {
        let rule = "a limiter with a path keeps its counts in that folder, so it cannot be saved or restored";
        self.limiter.memory().ok_or_else(|| PyValueError::new_err(rule))
    }

    /// Checks keys in a tuple, which cannot change during the call.
    fn check_list<'py>(&self, keys: &Bound<'py, PyTuple>, cost: &Cost<'_, '_>) -> PyResult<Bound<'py, PyAny>> {
        let items: Vec<_> = keys.iter_borrowed().collect();
        // With room for all keys, so that it does not have to grow.
        let mut texts = Vec::with_capacity(items.len());
        texts.extend(items.iter().map_while(|key| key::text(key)));
        let decisions = if texts.len() == items.len() {
            self.limiter.check_many(&texts, cost.read()?)
        } else {
            let given = items.iter().map(|key| GivenKey::read(key)).collect::<PyResult<Vec<_>>>()?;
            self.limiter.check_many(&given, cost.read()?)
        };
        Ok(Bound::new(keys.py(), Decisions(decisions.wait().map_err(|error| raise_call(keys.py(), &error))?))?
            .into_any())
    }
}
