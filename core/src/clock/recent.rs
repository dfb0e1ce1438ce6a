//! Caches the precise clock's reading until the CPU's timestamp counter shows that the millisecond may have ended.
//!
//! The counter is cheaper than the clock. It is never converted to a time, so it needs no calibration and cannot drift.

use core::sync::atomic::{AtomicU64, Ordering};

const NS_PER_MS: u64 = 1_000_000;
/// No counter is slower than 500 MHz. With a faster one the clock is only read more often than necessary.
const MAX_NS_PER_TICK: u64 = 2;

#[repr(align(64))]
struct Recent {
    ms: AtomicU64,
    /// A value of the counter before which that millisecond cannot end.
    until: AtomicU64,
}

/// Returns the time of `read_ns` in whole milliseconds. Every call must pass the same clock.
#[inline(always)]
pub(super) fn ms(read_ns: impl Fn() -> u64) -> u64 {
    static RECENT: Recent = Recent::new();
    RECENT.ms(safe_arch::read_timestamp_counter(), read_ns)
}

impl Recent {
    const fn new() -> Recent {
        Recent { ms: AtomicU64::new(0), until: AtomicU64::new(0) }
    }

    #[inline(always)]
    fn ms(&self, ticks: u64, read_ns: impl Fn() -> u64) -> u64 {
        // A counter that jumped backwards, as after a suspend, also falls outside this range.
        if self.until.load(Ordering::Acquire).wrapping_sub(ticks) < NS_PER_MS / MAX_NS_PER_TICK {
            return self.ms.load(Ordering::Relaxed);
        }
        self.renew(ticks, read_ns)
    }

    /// The counter was read before the clock, so a thread preempted here only expires the cache too early.
    #[inline(never)]
    fn renew(&self, ticks: u64, read_ns: impl Fn() -> u64) -> u64 {
        let ns = read_ns();
        self.ms.fetch_max(ns / NS_PER_MS, Ordering::Relaxed);
        let left_ns = NS_PER_MS - 1 - ns % NS_PER_MS;
        self.until.store(ticks.wrapping_add(left_ns / MAX_NS_PER_TICK).wrapping_sub(1), Ordering::Release);
        ns / NS_PER_MS
    }
}

#[cfg(test)]
mod tests {
    use super::Recent;
    use core::cell::Cell;

    #[test]
    fn it_shows_the_millisecond_of_the_clock_at_every_speed_and_after_a_jump() {
        for megahertz in [500, 2_400, 6_000] {
            let (recent, readings) = (Recent::new(), Cell::new(0));
            for ns in (1_000_000..9_000_000).step_by(80) {
                let ticks = ns * megahertz / 1_000 + if ns < 5_500_000 { 1 << 40 } else { 0 };
                let read_ns = || {
                    readings.set(readings.get() + 1);
                    ns
                };
                assert_eq!(recent.ms(ticks, read_ns), ns / 1_000_000, "{megahertz} MHz at {ns}");
            }
            assert!(readings.get() < 1_000, "of 100,000 calls {} read the clock", readings.get());
        }
    }
}
