//! Blocking work in async code, and waiting for async code in a thread.

use ratelimit_core::driver::Parker;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use tokio::task::{spawn_blocking, unconstrained};

/// Blocks the thread until a future is ready, or returns `None` after `at_most`. Unlike waiting on one of std's channels,
/// it is safe after a fork on macOS; see [`Parker`].
#[doc(hidden)]
pub fn block_on<F: Future>(future: F, at_most: Duration) -> Option<F::Output> {
    // The caller may be a tokio task that has used up its budget, which would keep the future pending.
    let (mut future, (parker, waker), began) = (pin!(unconstrained(future)), Parker::with_waker(), Instant::now());
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(output) => return Some(output),
            Poll::Pending => parker.park(at_most.checked_sub(began.elapsed())?),
        }
    }
}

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

#[cfg(test)]
mod tests {
    use super::block_on;
    use std::future::pending;
    use std::time::Duration;
    use tokio::task::coop::{consume_budget, has_budget_remaining};

    #[tokio::test]
    async fn blocking_ends_with_the_future_or_the_timeout_even_in_a_task_without_budget() {
        while has_budget_remaining() {
            consume_budget().await;
        }
        assert_eq!(block_on(consume_budget(), Duration::ZERO), Some(()));
        assert_eq!(block_on(pending::<()>(), Duration::from_millis(1)), None);
    }
}
