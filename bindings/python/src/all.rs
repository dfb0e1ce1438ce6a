//! All-or-nothing checks across several limiters.

use crate::call::PendingCall;
use crate::decision::Decision;
use crate::decisions::Decisions;
use crate::handle::{Handle, ResultOrPending};
use crate::key::{GivenKey, warn_of_empty_key};
use crate::number::{self, integer};
use pyo3::prelude::*;
use ratelimit_any::CallError;
use ratelimit_core::{AsKey, Field, KeyRef, driver};
use std::borrow::Cow;

/// Limiter, key and cost.
type GivenPart<'py> = (Bound<'py, Handle>, Bound<'py, PyAny>, Bound<'py, PyAny>);
type Part<'a> = (&'a ratelimit_any::Handle, KeyRef<'a>, u64);

/// The fields of `ratelimit.AllDecisions`, converted to a dict.
#[derive(IntoPyObject)]
struct AllDecisionsFields {
    decisions: Decisions,
    refusal: Option<Decision>,
    index: Option<usize>,
}

#[pyfunction]
#[pyo3(name = "_check_all")]
pub(crate) fn check_all(py: Python<'_>, parts: Vec<GivenPart<'_>>) -> ResultOrPending {
    begin(py, &parts, |parts| ratelimit_any::Handle::start_check_all(parts, None))
}

#[pyfunction]
#[pyo3(name = "_consume_all")]
pub(crate) fn consume_all(py: Python<'_>, parts: Vec<GivenPart<'_>>, timeout: &Bound<'_, PyAny>) -> ResultOrPending {
    let timeout = number::timeout(timeout)?;
    begin(py, &parts, |parts| ratelimit_any::Handle::start_consume_all(parts, timeout))
}

fn begin(
    py: Python<'_>,
    given: &[GivenPart<'_>],
    start: impl FnOnce(&[Part<'_>]) -> driver::Call<Result<ratelimit_core::Decisions, CallError>>,
) -> ResultOrPending {
    let keys = given.iter().map(|(_, key, _)| GivenKey::read(key)).collect::<PyResult<Vec<_>>>()?;
    let mut parts = Vec::with_capacity(given.len());
    // It allocates only if there are any.
    let mut stand_ins = Vec::new();
    for ((limiter, _, cost), key) in given.iter().zip(&keys) {
        let opened = limiter.get().opening.get()?;
        if let Cow::Owned(stand_in) = opened.active(py)? {
            stand_ins.push((parts.len(), stand_in));
        }
        if key.as_key().bytes().is_empty() {
            warn_of_empty_key(py);
        }
        parts.push((&opened.handle, key.as_key(), integer(cost, Field::Cost)?));
    }
    for (index, stand_in) in &stand_ins {
        parts[*index].0 = stand_in;
    }
    PendingCall::begin(py, start(&parts), |result| AllDecisionsFields {
        decisions: Decisions(result.decisions),
        refusal: result.refusal.map(Decision),
        index: result.index,
    })
}
