//! Limits that no benchmark reaches.

use ratelimit_core::{Config, DEFAULT_MAX_IDENTITIES, Error, Limiter, Policy};
use std::time::Duration;

pub(crate) const MINUTE: Duration = Duration::from_secs(60);
pub(crate) const MANY: u64 = u32::MAX as u64;

/// Has default options, unless so many keys need more room.
pub(crate) fn limiter(policy: Policy, keys: u32) -> Result<Limiter, Error> {
    Limiter::from_config(Config::new(policy).max_identities(DEFAULT_MAX_IDENTITIES.max(2 * u64::from(keys))))
}

pub(crate) fn fixed() -> Policy {
    Policy::fixed_window(MANY, MINUTE)
}
