//! A timeout that does not count the wait for DNS, for work that has no next attempt to use a slow lookup.
//!
//! It can take a minute, so a limiter's calls must use [`within`](super::within) instead, or wrap this one in it.

use super::attempts::timeout_error;
use std::io;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, timeout};

tokio::task_local! {
    static WAITS: Waits;
}

/// The waits for DNS of one piece of work.
#[derive(Clone, Default)]
struct Waits(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    in_progress: usize,
    last_end: Option<Instant>,
}

impl Waits {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns what is left of a timeout that restarts whenever a wait ends.
    fn left_of(&self, time: Duration) -> Duration {
        let state = self.lock();
        if state.in_progress > 0 {
            return time;
        }
        state.last_end.map_or(Duration::ZERO, |end| time.saturating_sub(end.elapsed()))
    }
}

/// Counts as a wait for DNS until it is dropped.
pub(super) struct Waiting(Waits);

/// Returns `None` outside [`within_after_dns`].
pub(super) fn begin() -> Option<Waiting> {
    let waits = WAITS.try_with(Waits::clone).ok()?;
    waits.lock().in_progress += 1;
    Some(Waiting(waits))
}

impl Drop for Waiting {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        state.in_progress -= 1;
        state.last_end = Some(Instant::now());
    }
}

/// Like [`within`](super::within), but the time counts from the end of the work's last DNS lookup, which has its own timeout.
pub async fn within_after_dns<T>(time_ms: u64, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    // An enclosing timeout must see the same waits.
    let waits = WAITS.try_with(Waits::clone).unwrap_or_default();
    let mut work = pin!(WAITS.scope(waits.clone(), work));
    let time = Duration::from_millis(time_ms);
    let mut left = time;
    loop {
        if let Ok(result) = timeout(left, &mut work).await {
            return result;
        }
        left = waits.left_of(time);
        if left.is_zero() {
            return Err(timeout_error(time_ms));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{begin, within_after_dns};
    use std::time::Duration;
    use tokio::time::sleep;

    #[tokio::test(start_paused = true)]
    async fn only_the_time_after_a_lookup_counts_also_in_an_enclosing_timeout() {
        for (lookup_ms, login_ms, is_in_time) in [(20_100, 4_999, true), (20_100, 5_001, false), (0, 5_001, false)] {
            let connect = async {
                let waiting = begin();
                sleep(Duration::from_millis(lookup_ms)).await;
                drop(waiting);
                sleep(Duration::from_millis(login_ms)).await;
                Ok(())
            };
            let result = within_after_dns(10_000, within_after_dns(5_000, connect)).await;
            assert_eq!(result.is_ok(), is_in_time, "{lookup_ms} {login_ms}");
        }
    }
}
