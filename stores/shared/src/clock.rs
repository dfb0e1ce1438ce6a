//! The clock shared by deadlines and health tracking.

use ratelimit_core::Clock;
use std::sync::LazyLock;

static CLOCK: LazyLock<Clock> = LazyLock::new(Clock::system);

/// Returns Unix time in milliseconds, from a monotonic clock.
#[doc(hidden)]
#[must_use]
pub fn now_ms() -> u64 {
    CLOCK.now_ms()
}
