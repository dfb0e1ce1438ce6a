//! Finds a bucket near one with little room for debt that can record its whole capacity as debt.
//!
//! Capacity and debt, times the refill period, share one bound. The same rate with a shorter period therefore has more
//! room. The limiter cannot shorten the period by itself, because the policy is part of storage keys.

use super::bound::PolicyParams;
use ratelimit_core::Policy;
use serde::Serialize;
use std::time::Duration;

/// The limiter's bound on capacity plus debt, times the refill period in milliseconds.
const MAX_UNITS: u64 = 1 << 52;
/// Rounding a period of at least this length up to a millisecond slows its rate by less than 0.001 %.
const PRECISE_PERIOD_MS: u64 = 100_000;

/// The room for debt of a bucket that has less than its capacity.
#[derive(Debug, Serialize)]
pub(super) struct Debt {
    /// The permits of debt that the bucket can record.
    pub(super) room: u64,
    /// A policy with room for its whole capacity.
    pub(super) nearby_policy: String,
    /// How that policy differs, in words.
    #[serde(skip)]
    pub(super) difference: &'static str,
}

impl Debt {
    /// Returns `None` for a window, and for a bucket that has room for its whole capacity.
    pub(super) fn of(policy: PolicyParams) -> Option<Debt> {
        let PolicyParams::Bucket { capacity, refill, .. } = policy else { return None };
        let period_ms = policy.span_ms();
        if capacity <= max_capacity(period_ms) {
            return None;
        }
        let (nearby, difference) = nearby(capacity, refill, period_ms);
        Some(Debt { room: MAX_UNITS / period_ms - capacity, nearby_policy: nearby.to_string(), difference })
    }
}

/// Returns the greatest capacity that leaves as much room for debt.
fn max_capacity(period_ms: u64) -> u64 {
    MAX_UNITS / period_ms / 2
}

/// Returns a bucket with enough room that never allows more than the given one, and how it differs.
fn nearby(capacity: u64, refill: u64, period_ms: u64) -> (Policy, &'static str) {
    let divisor = gcd(refill, period_ms);
    let (refill, period_ms) = (refill / divisor, period_ms / divisor);
    if capacity <= max_capacity(period_ms) {
        return (bucket(capacity, refill, period_ms), "the same capacity and rate");
    }
    let short_refill = (PRECISE_PERIOD_MS * refill).div_ceil(period_ms);
    let short_period_ms = (short_refill * period_ms).div_ceil(refill);
    if capacity <= max_capacity(short_period_ms) {
        return (bucket(capacity, short_refill, short_period_ms), "the same capacity, and a rate within 0.001 %");
    }
    // Even the period of a single permit is too long. Such a bucket takes over 70,000 years to fill.
    (bucket(max_capacity(period_ms), refill, period_ms), "the same rate, and a lower capacity")
}

fn bucket(capacity: u64, refill: u64, period_ms: u64) -> Policy {
    Policy::token_bucket(capacity, refill, Duration::from_millis(period_ms))
}

fn gcd(one: u64, other: u64) -> u64 {
    if other == 0 { one } else { gcd(other, one % other) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use ratelimit_core::driver::small_bucket_warning;
    use ratelimit_core::{Config, Limiter, ManualClock};

    const YEAR_MS: u64 = 366 * 86_400_000;

    /// Returns whether a real limiter with so much debt makes the next call wait until all of it is paid.
    fn records(policy: &Policy, debt: u64) -> bool {
        let numbers = PolicyParams::of(policy);
        let config = Config::with_clock([policy.clone()], ManualClock::new(0).unwrap());
        let limiter = Limiter::from_config(config).unwrap();
        for cost in [numbers.burst(), debt].into_iter().filter(|cost| *cost > 0) {
            let _ = limiter.charge("ada", cost).unwrap();
        }
        let paid_ms = ((debt + 1) * numbers.span_ms()).div_ceil(numbers.sustained());
        limiter.peek("ada").retry_after() == Some(Duration::from_millis(paid_ms))
    }

    /// Numbers of each magnitude, from `min_bits` to 32 bits.
    fn count(min_bits: u32) -> impl Strategy<Value = u64> {
        (min_bits..=32).prop_flat_map(|bits| 1_u64 << (bits - 1)..1 << bits)
    }

    /// Budgets for some days, and buckets with any refill that are near the bound.
    fn buckets() -> impl Strategy<Value = Policy> {
        let budgets = (count(17), 1..=366_u64).prop_map(|(budget, days)| bucket(budget, budget, days * 86_400_000));
        let others = (count(17), count(1), 45..=100_u64).prop_map(|(capacity, refill, percent)| {
            bucket(capacity, refill, (MAX_UNITS / capacity * percent / 100).min(YEAR_MS))
        });
        prop_oneof![budgets, others]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2000))]

        #[test]
        fn the_named_policy_is_near_and_records_a_whole_capacity_of_debt(policy in buckets()) {
            let given = PolicyParams::of(&policy);
            let Some(debt) = Debt::of(given) else {
                prop_assert!(records(&policy, given.burst()));
                return Ok(());
            };
            prop_assert!(debt.room < given.burst());
            prop_assert!(records(&policy, debt.room));
            // A wait shows no difference below the refill of a millisecond.
            prop_assert!(!records(&policy, debt.room + 2 + given.sustained() / given.span_ms()));

            let policy: Policy = debt.nearby_policy.parse().unwrap();
            let named = PolicyParams::of(&policy);
            prop_assert_eq!(small_bucket_warning(&policy), None);
            prop_assert!(records(&policy, named.burst()));

            // Both rates over one denominator.
            let given_rate = u128::from(given.sustained()) * u128::from(named.span_ms());
            let named_rate = u128::from(named.sustained()) * u128::from(given.span_ms());
            prop_assert!((given_rate - given_rate / 100_000..=given_rate).contains(&named_rate));
            if named.burst() != given.burst() {
                prop_assert!(given.empty_to_full_ms() > 70_000 * YEAR_MS);
                prop_assert!((given.burst() / 2..given.burst()).contains(&named.burst()));
            }
        }
    }
}
