//! Where a limiter reads the time: the system, a manual clock or a function of the caller.

#[cfg(all(feature = "std", target_os = "linux", target_arch = "x86_64", not(miri)))]
mod recent;
#[cfg(feature = "std")]
mod system;

use crate::error::{Error, Field, MAX_NOW_MS};
#[cfg(feature = "std")]
use crate::sync::{Lock, Sleepers};
use alloc::sync::Arc;
#[cfg(feature = "std")]
use alloc::{sync::Weak, vec::Vec};
use core::fmt;
use core::sync::atomic::{AtomicU64, Ordering};

/// Tells a limiter the time in milliseconds.
///
/// The system clock is Unix time, read once and then advanced by the machine's boot clock. So windows align to UTC,
/// [`check`](crate::Limiter::check) and [`check_at`](crate::Limiter::check_at) with Unix time agree, setting the
/// machine's clock changes nothing, and on Linux time counts while the machine sleeps.
#[derive(Clone)]
pub struct Clock(Source);

#[derive(Clone)]
enum Source {
    #[cfg(feature = "std")]
    System,
    Manual(ManualClock),
    Host(Arc<dyn Fn() -> u64 + Send + Sync>),
}

/// The time of one call.
///
/// The system clock has a cheap reading, which can be late by some milliseconds, and a precise one. A clock that the
/// caller gave is read once, so both readings are the same.
#[derive(Clone, Copy)]
pub(crate) enum Time {
    #[cfg(feature = "std")]
    System,
    At(u64),
}

impl Clock {
    /// Returns the system clock, anchored to Unix time when the process first reads it.
    #[cfg(feature = "std")]
    #[must_use]
    pub const fn system() -> Clock {
        Clock(Source::System)
    }

    /// Creates a clock from a function that returns milliseconds. A value above `2^52-1` counts as `2^52-1`.
    ///
    /// The function is called once for each call of the limiter, with no lock held.
    pub fn from_fn(now_ms: impl Fn() -> u64 + Send + Sync + 'static) -> Clock {
        Clock(Source::Host(Arc::new(now_ms)))
    }

    /// Returns the time.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.time().precise_ms()
    }

    /// Wakes callers when the time moves, if this is a manual clock. Other clocks need a timer for that.
    #[cfg(feature = "std")]
    pub(crate) fn add_sleepers<S: Sleepers + 'static>(&self, sleepers: &Arc<S>) {
        if let Source::Manual(manual) = &self.0 {
            manual.add_sleepers(Arc::<S>::downgrade(sleepers));
        }
    }

    /// Returns whether the clock wakes the callers that it knows.
    pub(crate) fn wakes_sleepers(&self) -> bool {
        cfg!(feature = "std") && matches!(self.0, Source::Manual(_))
    }

    /// Returns the time of a call that begins now.
    #[inline(always)]
    pub(crate) fn time(&self) -> Time {
        match &self.0 {
            #[cfg(feature = "std")]
            Source::System => Time::System,
            given => Time::At(given.now_ms()),
        }
    }
}

impl Source {
    #[inline(never)]
    fn now_ms(&self) -> u64 {
        match self {
            #[cfg(feature = "std")]
            Source::System => system::precise_ms(),
            Source::Manual(manual) => manual.now_ms(),
            Source::Host(now_ms) => now_ms().min(MAX_NOW_MS),
        }
    }
}

impl Time {
    /// Returns the time, which can be late by up to [`MAX_LAG_MS`](crate::algorithm::MAX_LAG_MS).
    #[inline(always)]
    pub(crate) fn coarse_ms(self) -> u64 {
        match self {
            #[cfg(feature = "std")]
            Time::System => system::coarse_ms(),
            Time::At(now_ms) => now_ms,
        }
    }

    /// Returns the exact time.
    #[inline(always)]
    pub(crate) fn precise_ms(self) -> u64 {
        match self {
            #[cfg(feature = "std")]
            Time::System => system::precise_ms(),
            Time::At(now_ms) => now_ms,
        }
    }

    /// Returns the exact time, and adds to the cheap reading the time that the machine has slept.
    pub(crate) fn synchronized_ms(self) -> u64 {
        #[cfg(feature = "std")]
        if let Time::System = self {
            system::synchronize();
        }
        self.precise_ms()
    }
}

impl fmt::Debug for Clock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            #[cfg(feature = "std")]
            Source::System => f.write_str("Clock::System"),
            Source::Manual(manual) => write!(f, "Clock::Manual({})", manual.now_ms()),
            Source::Host(_) => f.write_str("Clock::Host"),
        }
    }
}

/// A clock for tests: it stands still until it is moved. Clones share one time.
///
/// ```
/// use ratelimit_core::{Config, Limiter, ManualClock, Policy};
/// use std::time::Duration;
///
/// let clock = ManualClock::new(0)?;
/// let config = Config::new(Policy::fixed_window(1, Duration::from_secs(1))).clock(clock.clone());
/// let limiter = Limiter::from_config(config)?;
/// assert!(limiter.allow("ada"));
/// assert!(!limiter.allow("ada"));
/// clock.advance(1_000)?;
/// assert!(limiter.allow("ada"));
/// # Ok::<(), ratelimit_core::Error>(())
/// ```
#[derive(Clone, Default)]
pub struct ManualClock(Arc<Manual>);

#[derive(Default)]
struct Manual {
    now_ms: AtomicU64,
    /// What to wake when the time moves.
    #[cfg(feature = "std")]
    sleepers: Lock<Vec<Weak<dyn Sleepers>>>,
}

/// No function of another crate runs while the list is locked, so a panic leaves it whole.
#[cfg(feature = "std")]
impl core::panic::RefUnwindSafe for Manual {}

impl ManualClock {
    /// Creates a clock that shows `now_ms`.
    ///
    /// # Errors
    /// If `now_ms` is above `2^52-1`.
    pub fn new(now_ms: u64) -> Result<ManualClock, Error> {
        let clock = ManualClock::default();
        clock.set(now_ms)?;
        Ok(clock)
    }

    /// Returns the time.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.0.now_ms.load(Ordering::Relaxed)
    }

    /// Sets the time, forwards or back.
    ///
    /// # Errors
    /// If `now_ms` is above `2^52-1`. The clock is then unchanged.
    pub fn set(&self, now_ms: u64) -> Result<(), Error> {
        self.0.now_ms.store(Field::NowMs.judge(now_ms)?, Ordering::Relaxed);
        self.wake_sleepers();
        Ok(())
    }

    /// Moves the time forwards.
    ///
    /// # Errors
    /// If `ms` or the new time is above `2^52-1`. The clock is then unchanged.
    pub fn advance(&self, ms: u64) -> Result<(), Error> {
        let ms = Field::Ms.judge(ms)?;
        let mut now_ms = self.now_ms();
        loop {
            let next = Field::NowMs.judge(now_ms.saturating_add(ms))?;
            match self.0.now_ms.compare_exchange_weak(now_ms, next, Ordering::Relaxed, Ordering::Relaxed) {
                Ok(_) => break,
                Err(other) => now_ms = other,
            }
        }
        self.wake_sleepers();
        Ok(())
    }

    #[cfg(feature = "std")]
    fn wake_sleepers(&self) {
        let sleepers: Vec<_> = self.0.sleepers.lock().iter().filter_map(Weak::upgrade).collect();
        sleepers.iter().for_each(|sleepers| sleepers.wake_until(self.now_ms()));
    }

    #[cfg(not(feature = "std"))]
    fn wake_sleepers(&self) {}

    /// Adds what is woken when the time moves.
    #[cfg(feature = "std")]
    fn add_sleepers(&self, sleepers: Weak<dyn Sleepers>) {
        let mut all = self.0.sleepers.lock();
        if all.len() == all.capacity() {
            all.retain(|sleepers| sleepers.strong_count() > 0);
            let count = all.len().max(4);
            all.reserve(count);
        }
        all.push(sleepers);
    }
}

impl fmt::Debug for ManualClock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("ManualClock").field(&self.now_ms()).finish()
    }
}

impl From<ManualClock> for Clock {
    fn from(clock: ManualClock) -> Clock {
        Clock(Source::Manual(clock))
    }
}
