//! Policies as numbers.

use crate::failure::{Failure, Result};
use crate::number::{index, saturated, to_f64, whole};
use alloc::vec::Vec;
use ratelimit_core::{Error, Field, Policy};

/// How many numbers encode one policy: its algorithm and its parameters.
const POLICY_LENGTH: usize = 4;

pub(crate) fn read(numbers: &[f64]) -> Result<Vec<Policy>> {
    let count = numbers.len() / POLICY_LENGTH;
    if count as u64 > Field::Policies.max() {
        return Err(Error::PolicyCount { count, offset: None }.into());
    }
    let mut policies = Vec::with_capacity(count);
    for numbers in numbers.as_chunks().0 {
        policies.push(read_one(*numbers)?);
    }
    Ok(policies)
}

/// Decodes one policy: the zero-based algorithm number of `node/src/engine/policy.ts`, then the capacity, the
/// refill and its period, or the limit, the window's length and its code. The code is 0 for a plain window.
fn read_one([algorithm, limit, second, third]: [f64; POLICY_LENGTH]) -> Result<Policy> {
    let number = u8::try_from(index(algorithm) + 1).unwrap_or(0);
    let of = |limit, window_ms, refill| {
        Policy::from_numbers(number, limit, window_ms, refill).ok_or_else(|| Failure::bug("an algorithm is unknown"))
    };
    let policy = if of(0, 0, 0)?.data().refill.is_some() {
        let (capacity, refill) = (whole(Field::Capacity, limit)?, whole(Field::Refill, second)?);
        of(capacity, whole(Field::RefillPeriodMs, third)?, refill)?
    } else {
        let (limit, length_ms) = (whole(Field::Limit, limit)?, whole(Field::WindowMs, second)?);
        let policy = of(limit, if third == 0.0 { length_ms } else { saturated(third) }, 0)?;
        // Core would read some overlong lengths as codes.
        if policy.window().is_coded() {
            Field::WindowMs.judge(length_ms)?;
        }
        policy
    };
    policy.validate()?;
    Ok(policy)
}

pub(crate) fn numbers(policies: &[Policy]) -> Vec<f64> {
    let mut numbers = Vec::new();
    for policy in policies {
        let (data, window) = (policy.data(), policy.window());
        let code = if window.is_coded() { data.window_ms } else { 0 };
        let (second, third) = data.refill.map_or((window.length_ms(), code), |refill| (refill, data.window_ms));
        numbers.extend_from_slice(&[f64::from(data.number - 1), to_f64(data.limit), to_f64(second), to_f64(third)]);
    }
    numbers
}
