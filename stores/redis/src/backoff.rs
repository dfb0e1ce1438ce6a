//! The pause before reconnecting to a server that has rejected a connection, as one at `maxclients` does.
//!
//! Such a server is up, so its circuit breaker stays closed and does not pace the attempts.

use ratelimit_redis_script::errors::is_exhausted;
use ratelimit_shared::{StoreError, now_ms};
use std::hash::{BuildHasher, RandomState};

/// The initial and the maximum pause. It doubles with each consecutive rejection.
const PAUSE_MS: [u64; 2] = [50, 1_000];

#[derive(Default)]
pub(crate) struct Backoff {
    pause_ms: u64,
    until_ms: u64,
    rejection: Option<StoreError>,
}

impl Backoff {
    /// Starts a pause if the cause of a failed connection is an exhausted server. Returns the error for its calls.
    pub(crate) fn start_if_exhausted(&mut self, cause: &str) -> Option<StoreError> {
        if !is_exhausted(cause) {
            return None;
        }
        let (now_ms, [shortest_ms, longest_ms]) = (now_ms(), PAUSE_MS);
        let is_consecutive = now_ms < self.until_ms + longest_ms;
        self.pause_ms = if is_consecutive { (2 * self.pause_ms).clamp(shortest_ms, longest_ms) } else { shortest_ms };
        // Jitter keeps the processes of a deployment from reconnecting together.
        self.until_ms = now_ms + self.pause_ms - RandomState::new().hash_one(now_ms) % (self.pause_ms / 2);
        Some(self.rejection.insert(StoreError::exhausted(cause)).clone())
    }

    /// Returns the error with which calls fail at once during the pause.
    pub(crate) fn rejection(&self) -> Option<&StoreError> {
        self.rejection.as_ref().filter(|_| now_ms() < self.until_ms)
    }
}
