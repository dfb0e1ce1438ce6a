//! Limiter clocks: the system clock, or a JavaScript clock whose time is passed with each call.

use core::sync::atomic::{AtomicU64, Ordering::Relaxed};
use ratelimit_core::Clock;

const NOT_GIVEN: u64 = u64::MAX;

#[cfg(not(target_os = "unknown"))]
pub(crate) fn system() -> Clock {
    Clock::system()
}

#[cfg(target_os = "unknown")]
pub(crate) fn system() -> Clock {
    use wasm_bindgen::prelude::wasm_bindgen;

    #[wasm_bindgen(raw_module = "../time/system-clock.js")]
    extern "C" {
        #[wasm_bindgen(js_name = systemMs)]
        fn system_ms() -> f64;
    }
    Clock::from_fn(|| crate::number::saturated(system_ms()))
}

#[cfg(not(target_os = "unknown"))]
pub(crate) use ratelimit_any::wall_clock_ms;

#[cfg(target_os = "unknown")]
pub(crate) fn wall_clock_ms() -> u64 {
    use wasm_bindgen::prelude::wasm_bindgen;

    #[wasm_bindgen]
    extern "C" {
        #[wasm_bindgen(js_namespace = Date)]
        fn now() -> f64;
    }
    crate::number::saturated(now())
}

/// Returns a clock that reads the time set by [`at`], or the system clock on a thread that has set none.
pub(crate) fn given() -> Clock {
    let system = system();
    Clock::from_fn(move || match with_given(|given| given.load(Relaxed)) {
        NOT_GIVEN => system.now_ms(),
        now_ms => now_ms,
    })
}

/// Returns whether a clock comes from [`given`]: only that one follows [`at`] to the end of time.
pub(crate) fn is_given(clock: &Clock) -> bool {
    const LAST_MS: u64 = (1 << 52) - 1;
    at(Some(LAST_MS), || clock.now_ms()) == LAST_MS
}

/// Runs `run` with the clocks from [`given`] set to `now_ms`, for code that reads the clock itself.
pub(crate) fn at<T>(now_ms: Option<u64>, run: impl FnOnce() -> T) -> T {
    with_given(|given| given.store(now_ms.unwrap_or(NOT_GIVEN), Relaxed));
    let result = run();
    with_given(|given| given.store(NOT_GIVEN, Relaxed));
    result
}

#[cfg(not(target_os = "unknown"))]
fn with_given<T>(run: impl FnOnce(&AtomicU64) -> T) -> T {
    thread_local!(static GIVEN: AtomicU64 = const { AtomicU64::new(NOT_GIVEN) });
    GIVEN.with(run)
}

#[cfg(target_os = "unknown")]
fn with_given<T>(run: impl FnOnce(&AtomicU64) -> T) -> T {
    static GIVEN: AtomicU64 = AtomicU64::new(NOT_GIVEN);
    run(&GIVEN)
}
