//! Fork detection, to warn that parent and child have separate counters.
//!
//! Every call compares two numbers for that. Their high bits also divert calls to the stand-ins of `testing`.

use crate::warning;
use pyo3::prelude::*;
use std::sync::atomic::{AtomicU64, Ordering};

const MESSAGE: &str = "the process has forked since the limiter was created: parent and child have separate counters";

/// The number of forks between this process and the one that loaded the module.
static FORKS: AtomicU64 = AtomicU64::new(0);
/// Set in `FORKS` while a test helper applies to all limiters.
const TESTING: u64 = 1 << 63;
/// The number of a limiter that is disabled for good. `FORKS` never equals it.
const DISABLED: u64 = 1 << 62;

/// Sets whether the calls of all limiters leave their fast path.
pub(crate) fn divert_calls(is_testing: bool) {
    match is_testing {
        true => FORKS.fetch_or(TESTING, Ordering::Relaxed),
        false => FORKS.fetch_and(!TESTING, Ordering::Relaxed),
    };
}

/// Records a fork. Python calls it in each child process.
#[pyfunction]
#[pyo3(name = "_forked")]
pub(crate) fn forked() {
    FORKS.fetch_add(1, Ordering::Relaxed);
    warning::forget_threads();
}

/// Returns the number of forks so far. A child has one more than its parent.
fn forks() -> u64 {
    FORKS.load(Ordering::Relaxed) & !TESTING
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

    pub(crate) fn disabled() -> ForkWarner {
        ForkWarner { forks: AtomicU64::new(DISABLED), is_shared: false }
    }

    pub(crate) fn is_disabled(&self) -> bool {
        self.forks.load(Ordering::Relaxed) == DISABLED
    }

    /// Returns whether the process has forked since the last call, or the call may need a stand-in.
    #[inline]
    pub(crate) fn is_diverted(&self) -> bool {
        self.forks.load(Ordering::Relaxed) != FORKS.load(Ordering::Relaxed)
    }

    /// Logs the warning if the process has forked. If several threads see that, only one warns.
    pub(crate) fn warn_if_forked(&self, py: Python<'_>) {
        let forks = forks();
        if self.forks.fetch_max(forks, Ordering::Relaxed) < forks && !self.is_shared {
            warning::log(py, "forked", MESSAGE);
        }
    }
}
