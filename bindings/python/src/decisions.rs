//! The decisions of a batch, converted to Python objects lazily.

use crate::decision::Decision;
use crate::exit;
use pyo3::exceptions::PyIndexError;
use pyo3::prelude::*;
use pyo3::types::{PyIterator, PyList, PyType};

/// The decisions of a batch, such as `check_many`, in the order of the keys.
///
/// An immutable sequence that can be indexed, sliced, iterated and compared like a list. It pickles as a list.
///
/// Examples:
///     >>> decisions = Limiter("2/hour").check_many(["ada", "bob", "ada"])
///     >>> len(decisions), decisions[-1].remaining, [bool(decision) for decision in decisions]
///     (3, 0, [True, True, True])
#[pyclass(frozen, sequence, module = "ratelimit")]
#[derive(Debug)]
pub(crate) struct Decisions(pub(crate) Vec<ratelimit_core::Decision>);

#[pymethods]
impl Decisions {
    fn __len__(&self) -> usize {
        self.0.len()
    }

    fn __getitem__<'py>(&self, index: &Bound<'py, PyAny>) -> PyResult<Bound<'py, PyAny>> {
        exit::protect_thread();
        let Ok(at) = index.extract::<isize>() else {
            return self.list(index.py())?.as_any().get_item(index);
        };
        let from_end = if at < 0 { self.0.len() } else { 0 };
        let decision = from_end.checked_add_signed(at).and_then(|at| self.0.get(at));
        let decision =
            decision.ok_or_else(|| PyIndexError::new_err(format!("{at} is beyond {} decisions", self.0.len())))?;
        Ok(Decision::object(index.py(), *decision)?.into_any())
    }

    fn __iter__<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyIterator>> {
        self.list(py)?.try_iter()
    }

    fn __eq__(&self, other: &Bound<'_, PyAny>) -> PyResult<bool> {
        match other.cast::<Decisions>() {
            Ok(other) => Ok(self.0 == other.get().0),
            Err(_) => self.list(other.py())?.eq(other),
        }
    }

    fn __repr__(&self, py: Python<'_>) -> PyResult<String> {
        Ok(format!("Decisions({})", self.list(py)?.repr()?.to_string_lossy()))
    }

    fn __reduce__<'py>(&self, py: Python<'py>) -> PyResult<(Bound<'py, PyType>, (Bound<'py, PyList>,))> {
        Ok((py.get_type::<PyList>(), (self.list(py)?,)))
    }
}

impl Decisions {
    fn list<'py>(&self, py: Python<'py>) -> PyResult<Bound<'py, PyList>> {
        exit::protect_thread();
        let objects = self.0.iter().map(|decision| Decision::object(py, *decision));
        PyList::new(py, objects.collect::<PyResult<Vec<_>>>()?)
    }
}
