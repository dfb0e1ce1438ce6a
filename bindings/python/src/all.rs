//! Calls that take permits from several limiters, or from none.

use crate::call::Call;
use crate::decision::Decision;
use crate::decisions::Decisions;
use crate::handle::{Begun, Handle};
use crate::key::{GivenKey, warn_of_empty_key};
use crate::number::{self, integer};
use pyo3::prelude::*;
use ratelimit_any::CallError;
use ratelimit_core::{AsKey, Field, KeyRef, driver};

/// Limiter, key and cost.
type GivenPart<'py> = (Bound<'py, Handle>, Bound<'py, PyAny>, Bound<'py, PyAny>);
type Part<'a> = (&'a ratelimit_any::Handle, KeyRef<'a>, u64);

/// The fields of `ratelimit.AllDecisions`. It becomes a dict.
#[derive(IntoPyObject)]
struct Answer {
    decisions: Decisions,
    refusal: Option<Decision>,
    index: Option<usize>,
}

#[pyfunction]
#[pyo3(name = "_check_all")]
pub(crate) fn check_all(py: Python<'_>, parts: Vec<GivenPart<'_>>) -> Begun {
    begin(py, &parts, |parts| ratelimit_any::Handle::start_check_all(parts, None))
}

#[pyfunction]
#[pyo3(name = "_consume_all")]
pub(crate) fn consume_all(py: Python<'_>, parts: Vec<GivenPart<'_>>, timeout: &Bound<'_, PyAny>) -> Begun {
    let timeout = number::timeout(timeout)?;
    begin(py, &parts, |parts| ratelimit_any::Handle::start_consume_all(parts, timeout))
}

fn begin(
    py: Python<'_>,
    given: &[GivenPart<'_>],
    start: impl FnOnce(&[Part<'_>]) -> driver::Call<Result<ratelimit_core::Decisions, CallError>>,
) -> Begun {
    let keys = given.iter().map(|(_, key, _)| GivenKey::read(key)).collect::<PyResult<Vec<_>>>()?;
    let mut parts = Vec::with_capacity(given.len());
    for ((limiter, _, cost), key) in given.iter().zip(&keys) {
        limiter.get().warner.look(py);
        if key.as_key().bytes().is_empty() {
            warn_of_empty_key(py);
        }
        parts.push((&limiter.get().handle, key.as_key(), integer(cost, Field::Cost)?));
    }
    Call::begin(py, start(&parts), |made| Answer {
        decisions: Decisions(made.decisions),
        refusal: made.refusal.map(Decision),
        index: made.index,
    })
}
