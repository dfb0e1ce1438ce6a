//! The pause before reconnecting to a server that has rejected a connection, as one at its connection limit does.
//!
//! Such a server is up, so its circuit breaker stays closed and does not pace the attempts.

use crate::{StoreError, now_ms};
use std::hash::{BuildHasher, RandomState};

/// The initial and the maximum pause. It doubles with each consecutive rejection.
const PAUSE_MS: [u64; 2] = [50, 1_000];

#[derive(Debug, Default)]
pub struct Backoff {
    pause_ms: u64,
    until_ms: u64,
    rejection: Option<StoreError>,
}

impl Backoff {
    /// Starts a pause, during which calls fail with `rejection`.
    pub fn start(&mut self, rejection: StoreError) {
        let (now_ms, [shortest_ms, longest_ms]) = (now_ms(), PAUSE_MS);
        let is_consecutive = now_ms < self.until_ms + longest_ms;
        self.pause_ms = if is_consecutive { (2 * self.pause_ms).clamp(shortest_ms, longest_ms) } else { shortest_ms };
        // Jitter keeps the processes of a deployment from reconnecting together.
        self.until_ms = now_ms + self.pause_ms - RandomState::new().hash_one(now_ms) % (self.pause_ms / 2);
        self.rejection = Some(rejection);
    }

    /// Returns the error with which calls fail at once during the pause.
    pub fn rejection(&self) -> Option<&StoreError> {
        self.rejection.as_ref().filter(|_| now_ms() < self.until_ms)
    }
}
