//! Core's errors as Python exceptions.

use crate::exit;
use pyo3::exceptions::{PyConnectionError, PyRuntimeError, PyTypeError, PyValueError};
use pyo3::prelude::*;
use pyo3::types::{PyIterator, PyString};
use ratelimit_any::CallError;
use ratelimit_core::driver::without_password;
use ratelimit_core::{Error, RestoreError};

/// Converts a core error to an exception with the attributes `code`, `name`, `field` and `offset`.
///
/// A value of the wrong type is a `TypeError`, everything else a `ValueError`.
pub(crate) fn raise(py: Python<'_>, error: &Error) -> PyErr {
    exit::protect_thread();
    let message = error.to_string();
    let raised = match error {
        Error::NotAnInteger { .. } => PyTypeError::new_err(message),
        _ => PyValueError::new_err(message),
    };
    match set_attributes(raised.value(py), error) {
        Ok(()) => raised,
        Err(failed) => failed,
    }
}

/// Converts an invalid snapshot to a `ValueError` with `code` and `name`.
pub(crate) fn raise_restore(py: Python<'_>, error: &RestoreError) -> PyErr {
    match error {
        RestoreError::Time(error) => raise(py, error),
        _ => with_code(py, PyValueError::new_err(error.to_string()), error.code(), error.name()),
    }
}

/// Converts a call's error. A call that cannot wait raises a `RuntimeError` with `code` and `name`.
pub(crate) fn raise_call(py: Python<'_>, error: &CallError) -> PyErr {
    match error {
        CallError::Argument(error) => raise(py, error),
        CallError::Wait(error) => with_code(py, PyRuntimeError::new_err(error.to_string()), error.code(), error.name()),
        CallError::NotReady(_) => PyConnectionError::new_err(error.to_string()),
        _ => PyValueError::new_err(error.to_string()),
    }
}

fn with_code(py: Python<'_>, raised: PyErr, code: u16, name: &str) -> PyErr {
    exit::protect_thread();
    let value = raised.value(py);
    let set_attributes = || {
        value.setattr("code", code)?;
        value.setattr("name", name)?;
        value.setattr("field", py.None())?;
        value.setattr("offset", py.None())
    };
    match set_attributes() {
        Ok(()) => raised,
        Err(failed) => failed,
    }
}

fn set_attributes(raised: &Bound<'_, PyAny>, error: &Error) -> PyResult<()> {
    raised.setattr("code", error.code())?;
    raised.setattr("name", error.name())?;
    raised.setattr("field", error.field().name())?;
    raised.setattr("offset", error.offset())
}

/// Converts a core `Result` to a `PyResult`.
pub(crate) trait OrRaise<T> {
    /// Returns the value, or the exception for the error.
    fn or_raise(self, py: Python<'_>) -> PyResult<T>;
}

impl<T> OrRaise<T> for Result<T, Error> {
    #[inline]
    fn or_raise(self, py: Python<'_>) -> PyResult<T> {
        self.map_err(|error| raise(py, &error))
    }
}

/// Returns `str(value)`. That call runs pending signal handlers, whose exception `to_string` and `format!` would swallow.
pub(crate) fn str_of(value: &Bound<'_, PyAny>) -> PyResult<String> {
    Ok(value.str()?.to_string_lossy().into_owned())
}

/// Returns a value's `repr` for a message, without any password, or its type name if `repr` fails.
#[pyfunction]
#[pyo3(name = "_shown")]
pub(crate) fn shown(given: &Bound<'_, PyAny>) -> String {
    exit::protect_thread();
    let Ok(text) = given.repr().map(|text| text.to_string_lossy().into_owned()) else {
        return given
            .get_type()
            .name()
            .map_or_else(|_| "an object".to_owned(), |name| name.to_string_lossy().into_owned());
    };
    let masked = without_password(&text);
    match given.cast::<PyString>() {
        // A string keeps its quotes and its scheme.
        Ok(string) if masked != text => format!("'{}'", without_password(&string.to_string_lossy())),
        _ => masked,
    }
}

/// Creates the `TypeError` for an argument: `NAME is TYPE, must be RULE`.
pub(crate) fn wrong_type(name: &str, given: &Bound<'_, PyAny>, rule: &str) -> PyErr {
    exit::protect_thread();
    match given.get_type().name() {
        Ok(kind) => PyTypeError::new_err(format!("{name} is {}, must be {rule}", kind.to_string_lossy())),
        Err(failed) => failed,
    }
}

/// Returns an iterator, or a `TypeError` if the value is not iterable. Other exceptions from `__iter__` propagate.
pub(crate) fn items<'py>(name: &str, given: &Bound<'py, PyAny>, rule: &str) -> PyResult<Bound<'py, PyIterator>> {
    exit::protect_thread();
    given.try_iter().map_err(|error| match error.is_instance_of::<PyTypeError>(given.py()) {
        true => wrong_type(name, given, rule),
        false => error,
    })
}
