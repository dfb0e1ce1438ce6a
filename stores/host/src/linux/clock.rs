//! The boot clock, which cannot be set. A file adds the Unix time at boot to it.

use rustix::time::{ClockId, clock_gettime};

/// Returns the milliseconds since boot, including time spent suspended.
pub(crate) fn boot_ms() -> u64 {
    let time = clock_gettime(ClockId::Boottime);
    // The clock starts at 0, so neither is negative.
    time.tv_sec.cast_unsigned() * 1_000 + time.tv_nsec.cast_unsigned() / 1_000_000
}
