//! Policies as numbers.

use crate::failure::{Failure, Result};
use crate::number::{index, to_f64, whole};
use alloc::string::String;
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

/// Decodes one policy: the zero-based algorithm number of `node/src/policy.ts`, then the limit and the window, or the
/// capacity, the refill and its period.
fn read_one([algorithm, limit, second, third]: [f64; POLICY_LENGTH]) -> Result<Policy> {
    let number = u8::try_from(index(algorithm) + 1).unwrap_or(0);
    let of = |limit, window_ms, refill| {
        Policy::from_numbers(number, limit, window_ms, refill).ok_or_else(|| Failure::bug("an algorithm is unknown"))
    };
    let policy = if of(0, 0, 0)?.data().refill.is_some() {
        let (capacity, refill) = (whole(Field::Capacity, limit)?, whole(Field::Refill, second)?);
        of(capacity, whole(Field::RefillPeriodMs, third)?, refill)?
    } else {
        let limit = whole(Field::Limit, limit)?;
        of(limit, whole(Field::WindowMs, second)?, 0)?
    };
    policy.validate()?;
    Ok(policy)
}

pub(crate) fn numbers(policies: &[Policy]) -> Vec<f64> {
    let mut numbers = Vec::new();
    for data in policies.iter().map(Policy::data) {
        let (second, third) = data.refill.map_or((data.window_ms, 0), |refill| (refill, data.window_ms));
        numbers.extend_from_slice(&[f64::from(data.number - 1), to_f64(data.limit), to_f64(second), to_f64(third)]);
    }
    numbers
}

pub(crate) fn text(policies: &[Policy]) -> String {
    let mut text = String::new();
    for policy in policies {
        text.push_str(if text.is_empty() { "" } else { "; " });
        // Writing to a String cannot fail.
        let _ = policy.write_to(&mut text);
    }
    text
}
