//! Fork detection, to warn that parent and child have separate counters.

use crate::warning;
use pyo3::prelude::*;
use std::sync::atomic::{AtomicU64, Ordering};

const MESSAGE: &str = "the process has forked since the limiter was made: parent and child count apart";

/// The number of forks between this process and the one that loaded the module.
static FORKS: AtomicU64 = AtomicU64::new(0);

/// Records a fork. Python calls it in each child process.
#[pyfunction]
#[pyo3(name = "_forked")]
pub(crate) fn forked() {
    FORKS.fetch_add(1, Ordering::Relaxed);
    warning::forget_threads();
}

/// Returns the number of forks so far. A child has one more than its parent.
fn forks() -> u64 {
    FORKS.load(Ordering::Relaxed)
}

/// Warns once in each child process that uses a limiter from before the fork, unless the limiter is shared.
#[derive(Debug)]
pub(crate) struct ForkWarner {
    forks: AtomicU64,
    is_shared: bool,
}

impl ForkWarner {
    pub(crate) fn new(is_shared: bool) -> ForkWarner {
        ForkWarner { forks: AtomicU64::new(forks()), is_shared }
    }

    /// Logs the warning if the process has forked. Called before each operation.
    #[inline]
    pub(crate) fn warn_if_forked(&self, py: Python<'_>) {
        if self.has_forked() {
            self.warn(py, forks());
        }
    }

    /// Returns whether the process has forked since the last check.
    #[inline]
    pub(crate) fn has_forked(&self) -> bool {
        self.forks.load(Ordering::Relaxed) != forks()
    }

    #[cold]
    fn warn(&self, py: Python<'_>, forks: u64) {
        // If several threads see it, only one warns.
        if self.forks.swap(forks, Ordering::Relaxed) == forks || self.is_shared {
            return;
        }
        warning::log(py, "forked", MESSAGE);
    }
}
