//! The clock for calls that do not pass a time.

use core::ffi::c_void;
use ratelimit_any::uncancellable;
use ratelimit_core::{Clock, Limiter};

/// Pass as now_ms to use the limiter's clock.
pub const RATELIMIT_NOW: u64 = u64::MAX;

/// A custom clock: returns the time in milliseconds. Values above 2^52 - 1 are clamped.
///
/// Each call with RATELIMIT_NOW reads it once, on the calling thread and with no lock held, so it must be thread-safe.
/// It must return normally: no exception, longjmp or thread exit. `context` is config.clock_context.
pub type ratelimit_clock_fn = Option<unsafe extern "C" fn(context: *mut c_void) -> u64>;

/// The caller's clock: its function and the function's argument.
#[derive(Clone, Copy)]
struct HostClock {
    now_ms: unsafe extern "C" fn(*mut c_void) -> u64,
    context: *mut c_void,
}

// SAFETY: the header says that any thread may call the function with its context.
unsafe impl Send for HostClock {}
// SAFETY: the header says that several threads may do so at once.
unsafe impl Sync for HostClock {}

impl HostClock {
    fn read(&self) -> u64 {
        // SAFETY: the header requires a function that takes this context for as long as the limiter lives.
        uncancellable(|| unsafe { (self.now_ms)(self.context) })
    }
}

/// Returns the caller's clock, if there is one.
pub(crate) fn clock(now_ms: ratelimit_clock_fn, context: *mut c_void) -> Option<Clock> {
    let host = HostClock { now_ms: now_ms?, context };
    Some(Clock::from_fn(move || host.read()))
}

/// Returns the time of a call: `now_ms`, or the limiter's clock if that is RATELIMIT_NOW.
#[inline]
pub(crate) fn time(limiter: &Limiter, now_ms: u64) -> u64 {
    given_time(now_ms).unwrap_or_else(|| limiter.clock().now_ms())
}

/// Returns `None` for RATELIMIT_NOW.
#[inline]
pub(crate) fn given_time(now_ms: u64) -> Option<u64> {
    (now_ms != RATELIMIT_NOW).then_some(now_ms)
}
