//! A check in memory or in the file store. These reply before the call returns, so it needs no `_Call`.

use crate::failure::{OrRaise, raise_call};
use crate::key;
use crate::number::Cost;
use crate::opening::Opened;
use pyo3::prelude::*;
use ratelimit_core::Decision;
use ratelimit_core::driver::InMemory;

impl Opened {
    /// Returns whether the store is memory or the file store.
    #[inline]
    pub(crate) fn is_direct(&self) -> bool {
        self.handle.capabilities().max_identities().is_some()
    }

    /// Returns the in-memory limiter for the shortcut, unless a fork warning is due or a test helper applies.
    #[inline(always)]
    pub(crate) fn plain(&self) -> Option<InMemory<'_>> {
        self.handle.in_memory().filter(|_| !self.warner.is_diverted())
    }

    /// Checks a key in a direct store. `convert` gets the decision where it is made, which saves a copy.
    #[inline(always)]
    pub(crate) fn check<R>(
        &self,
        key: &Bound<'_, PyAny>,
        cost: &Cost<'_, '_>,
        convert: impl Fn(Decision) -> PyResult<R>,
    ) -> PyResult<R> {
        let Some(limiter) = self.plain() else { return convert(self.check_in_store(key, cost)?) };
        key::with(key, |given| match cost.is_omitted() {
            true => convert(limiter.check(given)),
            false => convert(limiter.check_cost(given, cost.read()?).or_raise(key.py())?),
        })
    }

    #[inline(never)]
    fn check_in_store(&self, key: &Bound<'_, PyAny>, cost: &Cost<'_, '_>) -> PyResult<Decision> {
        let handle = self.active(key.py())?;
        key::with(key, |given| match cost.is_omitted() {
            true => Ok(handle.check(given).wait()),
            false => handle.check_cost(given, cost.read()?).wait().map_err(|error| raise_call(key.py(), &error)),
        })
    }
}
