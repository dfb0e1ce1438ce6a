//! Blocking work in async code.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};
use tokio::task::spawn_blocking;

/// Runs a function in tokio's pool of blocking threads.
///
/// # Errors
/// If the function panics, or no thread can be started. In that case the function never runs.
#[doc(hidden)]
pub async fn run_blocking<T: Send + 'static>(function: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
    let slot = Arc::new(Mutex::new(Some(function)));
    let take = move || slot.lock().ok()?.take();
    let take_back = take.clone();
    let result = match catch_unwind(AssertUnwindSafe(|| spawn_blocking(move || take().map(|function| function())))) {
        Ok(task) => task.await.map_err(io::Error::other)?,
        // tokio panics but leaves the task queued, so it could run long after its call has returned.
        Err(_) => take_back().and(None),
    };
    result.ok_or_else(|| io::Error::other("cannot start a background thread"))
}
