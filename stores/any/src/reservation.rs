//! Reservations for Rust programs: places that one process takes and another frees.

use crate::concurrency::Concurrency;
use crate::pending::Pending;
use ratelimit_core::driver::CallError;
use ratelimit_core::{AsKey, Decision};

impl Concurrency {
    /// Takes a place under an ID, such as that of a queued job, so that any process can [release](Concurrency::release) it.
    ///
    /// It never waits for a place. The place expires after `lease_ms`, and nothing renews it automatically: call this again
    /// with the same key and ID to do so. While the store has failed, the decision is a degraded denial, unless
    /// `on_store_error` is `allow`. Even then it is a denial wherever a check would use the local fallback, as in a full
    /// store. The store may have taken the place nevertheless, so retry with the same ID or release it.
    ///
    /// A released ID can be used again. But a call that has timed out can still reach the store after a later one, and
    /// a late release would free the new job's place. After a store failure, give the next job a new ID.
    ///
    /// ```
    /// let jobs = ratelimit_any::Options::new().open_concurrency(1, Some(600_000))?;
    /// assert!(jobs.reserve("team", "run-1").wait()?.is_allowed());
    /// assert!(!jobs.reserve("team", "run-2").wait()?.is_allowed());
    /// assert!(jobs.release("team", "run-1").wait()?);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// If the store is not Redis, PostgreSQL, a swap store or memory.
    pub fn reserve(&self, key: impl AsKey, id: &str) -> Pending<Result<Decision, CallError>> {
        self.with(|places| places.reserve(key.as_key(), id.as_bytes())).into()
    }

    /// Frees the place that any process has [reserved](Concurrency::reserve) under this key and ID, and returns whether the
    /// store has confirmed that. An unknown ID is no error. An unconfirmed release is not repeated after the call.
    ///
    /// # Errors
    /// If the store is not Redis, PostgreSQL, a swap store or memory.
    pub fn release(&self, key: impl AsKey, id: &str) -> Pending<Result<bool, CallError>> {
        self.with(|places| places.release_reservation(key.as_key(), id.as_bytes())).into()
    }
}
