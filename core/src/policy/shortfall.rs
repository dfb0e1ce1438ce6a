//! The warnings for a token bucket that is too small for its rate, or has little room for debt.
//!
//! Time advances in whole milliseconds, and whatever a millisecond adds beyond the capacity is lost. The capacity and
//! the debt share one bound, and whatever is charged beyond it is lost too.

use super::{MAX_BUCKET_UNITS, Policy, stack_text};
use crate::decimal::Decimal;
use alloc::string::String;
use core::slice;

/// A loss of up to one part in this many gets no warning. Even `bucket 1 + 3/second` loses 0.2 %.
const TOLERANCE: u64 = 100;
/// Room for a debt of at least one part in this many of the capacity gets no warning.
const DEBT_SHARE: u64 = 10;
/// The ends of the warnings, by which the default log recognizes them.
const RATE_END: &str = " would reach its rate";
const DEBT_END: &str = " permits of debt, which affects only charge and settle; run `ratelimit explain` for a remedy";

/// Passes the warning of each bucket that has one to `warn`. Whoever creates a limiter calls it once.
pub fn warn_of_small_buckets(policies: &[Policy], warn: &dyn Fn(&str)) {
    for policy in policies {
        if let Some(warning) = small_bucket_warning(policy) {
            warn(&warning);
        }
    }
}

/// Returns the warning for a valid bucket that falls more than 1 % short of its rate, however fast its callers are, or
/// that can record less than a tenth of its capacity as debt.
#[must_use]
pub fn small_bucket_warning(policy: &Policy) -> Option<String> {
    let Policy::TokenBucket { capacity: 1.., .. } = policy else { return None };
    let [capacity, refill, period_ms] = policy.numbers().ok()?;
    // No bucket has both faults: one that nears the bound holds far more than the refill of a millisecond.
    let fault = lost_debt(capacity, period_ms).or_else(|| lost_rate(capacity, refill, period_ms))?;
    Some(["the limit \"", &stack_text(slice::from_ref(policy)), &fault].concat())
}

pub(crate) fn is_small_bucket_warning(warning: &str) -> bool {
    warning.ends_with(RATE_END) || warning.ends_with(DEBT_END)
}

fn lost_debt(capacity: u64, period_ms: u64) -> Option<String> {
    let max_debt = MAX_BUCKET_UNITS / period_ms - capacity;
    if max_debt * DEBT_SHARE >= capacity {
        return None;
    }
    Some(["\" can record only ", Decimal::of(max_debt).as_str(), DEBT_END].concat())
}

fn lost_rate(capacity: u64, refill: u64, period_ms: u64) -> Option<String> {
    // In the algorithm's units, a permit is `period_ms` and a millisecond adds `refill`. A caller who takes every
    // permit gets `capacity - 1` a millisecond, until the surplus adds up to one more. The bucket then overflows.
    let surplus = refill.saturating_sub((capacity - 1) * period_ms);
    if surplus == 0 {
        return None;
    }
    let cycle_ms = period_ms.div_ceil(surplus);
    let lost = cycle_ms * surplus - period_ms;
    if lost * TOLERANCE <= cycle_ms.saturating_mul(refill) {
        return None;
    }
    let per_second = Decimal::of((capacity - 1) * 1000 + 1000 / cycle_ms);
    let needed = Decimal::of(lossless_capacity(refill, period_ms));
    let words = [
        "\" allows only about ",
        per_second.as_str(),
        " permits a second, because time is counted in whole milliseconds; a capacity of ",
        needed.as_str(),
        RATE_END,
    ];
    Some(words.concat())
}

/// Returns the least capacity that holds the refill of a millisecond, and any part of a permit left from earlier ones.
fn lossless_capacity(refill: u64, period_ms: u64) -> u64 {
    let part = refill % period_ms;
    let parts_add_up_exactly = part == 0 || period_ms.is_multiple_of(part);
    refill.div_ceil(period_ms) + u64::from(!parts_add_up_exactly)
}
