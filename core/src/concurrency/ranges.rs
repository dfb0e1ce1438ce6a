//! The numbers of a concurrency limit, and the policy that stores see.

use crate::driver::decimal;
use crate::policy::Policy;
use alloc::string::String;
use core::time::Duration;

pub const DEFAULT_LEASE_MS: u64 = 15_000;
pub const LIMIT: Range = Range { name: "limit", min: 0, max: 1_000 };
pub const LEASE_MS: Range = Range { name: "lease_ms", min: 1_000, max: 86_400_000 };

/// Part of the storage key. It is not a round number, so that tools can tell a concurrency limit from a rate limit.
pub(super) const WIDE_LIMIT: u32 = 99_991;

/// The valid values of an option.
#[derive(Clone, Copy, Debug)]
pub struct Range {
    name: &'static str,
    min: u32,
    max: u32,
}

impl Range {
    /// # Errors
    /// The message, if the value is out of range.
    pub fn validate(self, value: u64) -> Result<u32, String> {
        let valid = u32::try_from(value).ok().filter(|value| (self.min..=self.max).contains(value));
        valid.ok_or_else(|| self.message(&decimal(value)))
    }

    /// Returns the message for an invalid value. Bindings use it for one that is no `u64`.
    #[must_use]
    pub fn message(self, value: &str) -> String {
        let (min, max) = (decimal(self.min.into()), decimal(self.max.into()));
        [self.name, " is ", value, ", must be an integer from ", &min, " to ", &max].concat()
    }
}

/// Returns the policy under which a store keeps the leases.
///
/// # Errors
/// The message, if `lease_ms` is out of range.
pub fn wide_policy(lease_ms: u64) -> Result<Policy, String> {
    LEASE_MS.validate(lease_ms).map(|_| policy(WIDE_LIMIT, lease_ms))
}

/// Returns `lease_ms` if these are the policies of a concurrency limit.
#[must_use]
pub fn lease_ms_of(policies: &[Policy]) -> Option<u64> {
    let lease_ms = policies.first()?.window().length_ms();
    // Not `wide_policy`, whose error would allocate in a limiter's first check.
    let is_in_range = (LEASE_MS.min.into()..=LEASE_MS.max.into()).contains(&lease_ms);
    (is_in_range && policies == [policy(WIDE_LIMIT, lease_ms)]).then_some(lease_ms)
}

pub(super) fn policy(limit: u32, lease_ms: u64) -> Policy {
    Policy::sliding_window(limit.into(), Duration::from_millis(lease_ms))
}
