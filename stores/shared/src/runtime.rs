//! The threads that talk to stores, for programs that have no tokio runtime of their own.

use crate::process::PerProcess;
use std::sync::Arc;
use tokio::runtime::{Builder, Runtime};

static RUNTIME: PerProcess<Runtime> = PerProcess::new();

/// Returns the runtime of this process. It starts at the first call, and again after a fork.
///
/// # Panics
/// If the system refuses a thread.
#[doc(hidden)]
pub fn runtime() -> Arc<Runtime> {
    RUNTIME.get(|| {
        // The threads only pass on answers of servers, so few are enough.
        let mut builder = Builder::new_multi_thread();
        builder.worker_threads(2).thread_name("ratelimit").enable_all().build().expect("a thread can be started")
    })
}
