//! The configuration of a limiter.

use crate::clock::Clock;
use crate::policy::Policy;
use alloc::vec::Vec;

/// The default of [`Config::max_identities`].
pub const DEFAULT_MAX_IDENTITIES: u64 = 100_000;

/// The default of [`Config::max_waiters`].
pub const DEFAULT_MAX_WAITERS: u32 = 10_000;

/// The configuration of a limiter. It is plain data, and validated when the limiter is created.
///
/// ```
/// use ratelimit_core::{Config, Limiter, Policy};
/// use std::time::Duration;
///
/// let (second, hour) = (Duration::from_secs(1), Duration::from_secs(3600));
/// let policies = [Policy::fixed_window(5, second), Policy::sliding_window(1000, hour)];
/// let limiter = Limiter::from_config(Config::stack(policies).max_identities(10_000))?;
/// assert_eq!(limiter.max_identities(), 10_000);
/// # Ok::<(), ratelimit_core::Error>(())
/// ```
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Config {
    /// 1 to 4 policies. All of them must allow a call.
    pub policies: Vec<Policy>,
    /// How many keys can be stored, `1 ..= 2^32-1`. When the table is full, new keys are refused.
    pub max_identities: u64,
    /// The clock for calls without a time of their own.
    pub clock: Clock,
    /// How many calls can wait for permits at the same time, for all keys together.
    pub max_waiters: u32,
    /// For how many milliseconds a denied check blocks its key.
    pub lockout_ms: Option<u64>,
}

impl Config {
    /// Creates a configuration with these policies, this clock and [`DEFAULT_MAX_IDENTITIES`].
    pub fn with_clock(policies: impl Into<Vec<Policy>>, clock: impl Into<Clock>) -> Config {
        Config {
            policies: policies.into(),
            max_identities: DEFAULT_MAX_IDENTITIES,
            clock: clock.into(),
            max_waiters: DEFAULT_MAX_WAITERS,
            lockout_ms: None,
        }
    }

    /// Creates a configuration with one policy and the system clock.
    #[cfg(feature = "std")]
    #[must_use]
    pub fn new(policy: Policy) -> Config {
        Config::stack([policy])
    }

    /// Creates a configuration with several policies and the system clock.
    #[cfg(feature = "std")]
    pub fn stack(policies: impl Into<Vec<Policy>>) -> Config {
        Config::with_clock(policies, Clock::system())
    }

    /// Sets how many keys can be stored.
    #[must_use]
    pub fn max_identities(mut self, max_identities: u64) -> Config {
        self.max_identities = max_identities;
        self
    }

    /// Sets how many calls can wait for permits at the same time. By default 10,000; with 0 none can wait.
    #[must_use]
    pub fn max_waiters(mut self, max_waiters: u32) -> Config {
        self.max_waiters = max_waiters;
        self
    }

    /// Lets a denied check [block](crate::Limiter::block) its key, for 1 ms to 366 days.
    ///
    /// Checks in the block do not extend it. Peeks and calls that wait begin none. With an account as the key, strangers
    /// can lock its owner out.
    #[must_use]
    pub fn lockout_ms(mut self, lockout_ms: u64) -> Config {
        self.lockout_ms = Some(lockout_ms);
        self
    }

    /// Sets the clock.
    #[must_use]
    pub fn clock(mut self, clock: impl Into<Clock>) -> Config {
        self.clock = clock.into();
        self
    }
}

/// Reads one or several policies, like [`Policy::parse_stack`]; with the system clock.
#[cfg(feature = "std")]
impl core::str::FromStr for Config {
    type Err = crate::Error;

    fn from_str(text: &str) -> Result<Config, crate::Error> {
        Policy::parse_stack(text).map(Config::stack)
    }
}
