//! Refunds that depend on the response.

use crate::decimal::Decimal;
use crate::error::{Error, Field};
use alloc::vec::Vec;

/// What happened to a request that a limit allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Outcome {
    /// The handler responded with this status.
    Status(u16),
    /// An inner limit denied the request.
    RefusedWithin,
    /// There was no response: the handler failed, or the client disconnected.
    None,
}

/// The response statuses for which a request is refunded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Statuses(Vec<[u16; 2]>);

impl Statuses {
    /// Creates the set from inclusive `[first, last]` ranges.
    ///
    /// # Errors
    /// If a number is not in `100 ..= 999`, or the first number of a range is greater than the last.
    ///
    /// ```
    /// # use ratelimit_core::http::{Outcome, Statuses};
    /// // Count only failures.
    /// let refunded = Statuses::new(&[[100, 399]])?;
    /// assert!(refunded.refunds(Outcome::Status(204)) && !refunded.refunds(Outcome::Status(401)));
    /// assert!(refunded.refunds(Outcome::RefusedWithin));
    /// # Ok::<(), ratelimit_core::Error>(())
    /// ```
    pub fn new(ranges: &[[u64; 2]]) -> Result<Statuses, Error> {
        let mut valid = Vec::with_capacity(ranges.len());
        for [first, last] in ranges {
            Field::RefundIf.judge(*first)?;
            Field::RefundIf.judge(*last)?;
            if first > last {
                let [first, last] = [*first, *last].map(Decimal::of);
                let shown = [first.as_str(), " to ", last.as_str()].concat();
                return Err(Error::malformed_text(Field::RefundIf, &shown, "in ascending order"));
            }
            valid.push([*first, *last].map(|status| u16::try_from(status).unwrap_or_default()));
        }
        Ok(Statuses(valid))
    }

    /// Returns whether the request is refunded: if its status is in the set, or an inner limit denied it.
    #[must_use]
    pub fn refunds(&self, outcome: Outcome) -> bool {
        match outcome {
            Outcome::Status(status) => self.0.iter().any(|[low, high]| (*low..=*high).contains(&status)),
            Outcome::RefusedWithin => true,
            Outcome::None => false,
        }
    }
}
