//! The warnings about an open file. They call the user's function, so the file must not be locked.

use crate::linux::clock::boot_ms;
use ratelimit_core::driver::Throttle;
use ratelimit_core::records::{MAX_AHEAD_MS, WrongClock};
use ratelimit_shared::{Warner, wall_clock_ms};
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

/// The minimum interval between two warnings of one kind.
const REPEAT_MS: u64 = 60_000;

pub(super) struct Warnings {
    /// The name and the directory.
    title: String,
    warner: Warner,
    no_space: Throttle,
    clamped: Throttle,
    other_time: Throttle,
    has_reported_deletion: AtomicBool,
}

impl Warnings {
    pub(super) fn new(title: String, warner: Warner) -> Warnings {
        let [no_space, clamped, other_time] = Default::default();
        Warnings { title, warner, no_space, clamped, other_time, has_reported_deletion: AtomicBool::new(false) }
    }

    pub(super) fn no_space(&self, cause: &io::Error) {
        let effect =
            "so new keys and longer logs are denied as saturated; free some space, or use a larger file system";
        self.warn(&self.no_space, format_args!("cannot grow ({cause}), {effect}"));
    }

    #[cold]
    pub(super) fn clamped(&self) {
        self.warn(&self.clamped, format_args!("{}", WrongClock::Clamped.warning()));
    }

    pub(super) fn deleted(&self) {
        if !self.has_reported_deletion.swap(true, Ordering::Relaxed) {
            self.warner.warn(&format!(
                "the file of {} has been deleted, so new processes get separate counters; \
                 restart all processes that use it, with a directory that nothing cleans up",
                self.title
            ));
        }
    }

    /// Warns if the system time was changed while the file was open.
    pub(super) fn compare_clocks(&self, unix_at_boot_ms: u64) {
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
