//! The warnings about an open file. They call the user's function, so the file must not be locked.

use crate::linux::clock::boot_ms;
use ratelimit_core::driver::Throttle;
use ratelimit_core::records::{MAX_AHEAD_MS, WrongClock};
use ratelimit_shared::{Warner, wall_clock_ms};
use std::io;

/// The minimum interval between two warnings of one kind.
const REPEAT_MS: u64 = 60_000;
/// How often the file's clock is compared with the system's.
const COMPARE_MS: u64 = 1_000;

pub(super) struct Warnings {
    /// The name and the directory.
    title: String,
    warner: Warner,
    no_space: Throttle,
    clamped: Throttle,
    comparison: Throttle,
    other_time: Throttle,
}

impl Warnings {
    pub(super) fn new(title: String, warner: Warner) -> Warnings {
        let [no_space, clamped, comparison, other_time] = Default::default();
        Warnings { title, warner, no_space, clamped, comparison, other_time }
    }

    pub(super) fn no_space(&self, cause: &io::Error) {
        let effect = "so new keys and longer logs are refused as saturated; free room there, or use a larger folder";
        self.warn(&self.no_space, format_args!("cannot grow ({cause}), {effect}"));
    }

    #[cold]
    pub(super) fn clamped(&self) {
        self.warn(&self.clamped, format_args!("{}", WrongClock::Clamped.warning()));
    }

    /// Warns if the system time was changed while the file was open. `now_ms` is a recent reading of the file's clock.
    #[inline]
    pub(super) fn compare_clocks(&self, now_ms: u64, unix_at_boot_ms: u64) {
        if self.comparison.allows(now_ms, COMPARE_MS) {
            self.warn_of_other_time(unix_at_boot_ms);
        }
    }

    #[cold]
    fn warn_of_other_time(&self, unix_at_boot_ms: u64) {
        let (own_ms, system_ms) = (unix_at_boot_ms + boot_ms(), wall_clock_ms());
        if own_ms.abs_diff(system_ms) > MAX_AHEAD_MS {
            let (seconds, side) =
                (own_ms.abs_diff(system_ms) / 1_000, if own_ms > system_ms { "ahead of" } else { "behind" });
            let advice = "to adopt the system time, stop all processes that use the file, then start them again";
            self.warn(&self.other_time, format_args!("has a clock that is {seconds} s {side} the system's; {advice}"));
        }
    }

    fn warn(&self, throttle: &Throttle, state: std::fmt::Arguments<'_>) {
        if throttle.allows(boot_ms(), REPEAT_MS) {
            self.warner.warn(&format!("the file of {} {state}", self.title));
        }
    }
}
