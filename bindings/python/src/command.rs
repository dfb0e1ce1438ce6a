//! The CLI, as `python -m ratelimit`.

use pyo3::prelude::*;
use std::ffi::OsString;

/// Runs the CLI and returns its exit status. The first argument is the program name.
///
/// It uses the process's standard streams directly, and releases the GIL while it runs.
#[pyfunction]
#[pyo3(name = "_command")]
pub(crate) fn command(py: Python<'_>, arguments: Vec<OsString>) -> u8 {
    py.detach(|| ratelimit_cli::run(arguments))
}
