//! Since when the store has failed, as far as this process's attempts show.

use crate::driver::{Failure, Reply};
use crate::sync::Lock;
use core::ops::Range;

/// How long an outage lasts before the fallback decides a waiting call: one that the store has not denied, and one that it has.
pub(super) const SHORT_OUTAGE_MS: u64 = 2_000;
pub(super) const LONG_OUTAGE_MS: u64 = 15_000;

/// The steady times of the first and the last failure since a reply.
#[derive(Default)]
pub(super) struct Outage(Lock<Option<Range<u64>>>);

impl Outage {
    /// Records the result of a request. A busy store has not failed.
    pub(super) fn observe(&self, result: &Result<Reply, Failure>, sent_ms: u64, now_ms: u64) {
        let mut outage = self.0.lock();
        *outage = match (result, outage.take()) {
            (Ok(_), _) => None,
            (Err(failure), known) if failure.is_temporary() => known,
            (Err(_), Some(known)) if sent_ms < known.end + LONG_OUTAGE_MS => Some(known.start..now_ms),
            // After so long without a request, the store has probably worked in between.
            (Err(_), _) => Some(sent_ms..now_ms),
        };
    }

    pub(super) fn end(&self) {
        *self.0.lock() = None;
    }

    pub(super) fn began_ms(&self) -> Option<u64> {
        self.0.lock().as_ref().map(|outage| outage.start)
    }
}
