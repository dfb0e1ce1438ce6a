//! Unix time derived from monotonic clocks, so that wall clock changes have no effect.

use super::{AtomicU64, MAX_NOW_MS, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

/// Unix time when the boot clock was 0. 0 until the first reading.
static UNIX_AT_BOOT_MS: AtomicU64 = AtomicU64::new(0);
/// Leaves 70,000 years for the boot clock.
const MAX_UNIX_AT_BOOT_MS: u64 = MAX_NOW_MS / 2;

#[inline(always)]
pub(super) fn precise_ms() -> u64 {
    unix_at_boot_ms() + boot_ms()
}

#[inline(always)]
fn unix_at_boot_ms() -> u64 {
    match UNIX_AT_BOOT_MS.load(Ordering::Relaxed) {
        0 => anchor(),
        unix_at_boot_ms => unix_at_boot_ms,
    }
}

/// Records Unix time at boot. If threads race, all use the first result.
#[cold]
fn anchor() -> u64 {
    let unix = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let unix_ms = u64::try_from(unix.as_millis()).unwrap_or(MAX_NOW_MS);
    let at_boot = unix_ms.saturating_sub(boot_ms()).clamp(1, MAX_UNIX_AT_BOOT_MS);
    match UNIX_AT_BOOT_MS.compare_exchange(0, at_boot, Ordering::Relaxed, Ordering::Relaxed) {
        Ok(_) => at_boot,
        Err(first) => first,
    }
}

#[cfg(target_os = "linux")]
pub(super) use linux::{coarse_ms, synchronize};

#[cfg(target_os = "linux")]
#[inline(always)]
fn boot_ms() -> u64 {
    let boot_ns = || linux::read(rustix::time::ClockId::Boottime);
    #[cfg(all(target_arch = "x86_64", not(miri)))]
    return super::recent::ms(boot_ns);
    #[cfg(not(all(target_arch = "x86_64", not(miri))))]
    return boot_ns() / 1_000_000;
}

/// Linux has a coarse clock that costs a fifth of the others. It ticks 100 to 1,000 times a second and stops during
/// suspend.
#[cfg(target_os = "linux")]
mod linux {
    use super::{AtomicU64, Ordering, unix_at_boot_ms};
    use rustix::time::{ClockId, clock_gettime};

    /// Unix time when the monotonic clock was 0. 0 until the first reading.
    static OFFSET_MS: AtomicU64 = AtomicU64::new(0);

    #[inline(always)]
    pub(crate) fn coarse_ms() -> u64 {
        let offset_ms = match OFFSET_MS.load(Ordering::Relaxed) {
            0 => synchronize(),
            offset_ms => offset_ms,
        };
        offset_ms + read(ClockId::MonotonicCoarse) / 1_000_000
    }

    /// Adds the time spent suspended to the offset, and returns the offset.
    ///
    /// Preemption between the two readings makes the difference too small, so the maximum is kept. A difference that is
    /// too large would open the next window early.
    #[cold]
    pub(crate) fn synchronize() -> u64 {
        let boot_ns = read(ClockId::Boottime);
        let slept_ms = boot_ns.saturating_sub(read(ClockId::Monotonic)) / 1_000_000;
        let offset_ms = unix_at_boot_ms() + slept_ms;
        OFFSET_MS.fetch_max(offset_ms, Ordering::Relaxed).max(offset_ms)
    }

    /// Returns a clock's time in nanoseconds.
    #[inline(always)]
    pub(super) fn read(clock: ClockId) -> u64 {
        let time = clock_gettime(clock);
        // Seconds since boot, so neither is negative.
        time.tv_sec.cast_unsigned() * 1_000_000_000 + time.tv_nsec.cast_unsigned()
    }
}

/// Apple's `CLOCK_MONOTONIC` keeps running while the machine sleeps. `Instant` uses `CLOCK_UPTIME_RAW`, which stops.
#[cfg(target_vendor = "apple")]
fn boot_ms() -> u64 {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::Monotonic);
    // Time since boot, so neither is negative.
    time.tv_sec.cast_unsigned() * 1_000 + time.tv_nsec.cast_unsigned() / 1_000_000
}

#[cfg(not(any(target_os = "linux", target_vendor = "apple")))]
fn boot_ms() -> u64 {
    use std::{sync::OnceLock, time::Instant};
    static START: OnceLock<Instant> = OnceLock::new();
    u64::try_from(START.get_or_init(Instant::now).elapsed().as_millis()).unwrap_or(0)
}

/// Other systems use one clock for both the coarse and the precise reading.
#[cfg(not(target_os = "linux"))]
pub(super) fn coarse_ms() -> u64 {
    precise_ms()
}

#[cfg(not(target_os = "linux"))]
pub(super) fn synchronize() {}
