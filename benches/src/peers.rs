//! The two sides, each with limits that nobody meets.

use governor::{DefaultKeyedRateLimiter, Quota, RateLimiter};
use ratelimit_core::{Config, DEFAULT_MAX_IDENTITIES, Error, Limiter, Policy};
use std::num::NonZeroU32;
use std::time::Duration;

pub(crate) const MINUTE: Duration = Duration::from_secs(60);
/// More than any bench takes.
pub(crate) const MANY: u64 = u32::MAX as u64;

pub(crate) type Governor = DefaultKeyedRateLimiter<&'static str>;

pub(crate) fn governor() -> Governor {
    RateLimiter::keyed(Quota::per_second(NonZeroU32::MAX))
}

/// Has default options, unless so many keys need more room.
pub(crate) fn limiter(policies: &[Policy], keys: usize) -> Result<Limiter, Error> {
    Limiter::from_config(Config::stack(policies).max_identities(DEFAULT_MAX_IDENTITIES.max(2 * keys as u64)))
}

pub(crate) fn fixed() -> Policy {
    Policy::fixed_window(MANY, MINUTE)
}
