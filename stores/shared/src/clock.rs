//! The one clock for deadlines and for the state of servers.

use ratelimit_core::Clock;
use std::sync::LazyLock;

static CLOCK: LazyLock<Clock> = LazyLock::new(Clock::system);

/// Returns Unix time in milliseconds, from a clock that never goes back.
#[doc(hidden)]
#[must_use]
pub fn now_ms() -> u64 {
    CLOCK.now_ms()
}
