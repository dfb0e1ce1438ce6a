//! The clock shared by deadlines and health tracking, and the wall clock.

use ratelimit_core::Clock;
use std::sync::LazyLock;
use std::time::{SystemTime, UNIX_EPOCH};

static CLOCK: LazyLock<Clock> = LazyLock::new(Clock::system);

/// Returns Unix time in milliseconds, from a monotonic clock.
#[doc(hidden)]
#[must_use]
pub fn now_ms() -> u64 {
    CLOCK.now_ms()
}

/// Returns the system's Unix time in milliseconds. Unlike [`now_ms`], it jumps when the clock is set.
#[doc(hidden)]
#[must_use]
pub fn wall_clock_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
