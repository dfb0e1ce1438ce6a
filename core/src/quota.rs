//! Rules for blocks and lockouts that all stores share.

use crate::decimal::Decimal;
use crate::decision::{DecidedBy, Decision, Kind};
use crate::error::{Error, Field, MAX_WINDOW_MS};

const LOCKOUT_RULE: &str = "an integer from 1 to 31622400000 (366 days) as lockout_ms; leave it out for no lockout";

/// Validates the length of a block.
pub(crate) fn validate_block(ms: u64) -> Result<u64, Error> {
    validate_length(ms, "from 1 to 31622400000 (366 days)")
}

/// Validates the option `lockout_ms`.
///
/// # Errors
/// If it is not from 1 ms to 366 days.
pub fn validate_lockout(ms: Option<u64>) -> Result<Option<u64>, Error> {
    ms.map(|ms| validate_length(ms, LOCKOUT_RULE)).transpose()
}

/// Parses the `lockout_ms` option.
///
/// # Errors
/// If it is not an integer from 1 ms to 366 days.
pub fn parse_lockout(text: &str) -> Result<u64, Error> {
    let ms = text.trim().parse().map_err(|_| Error::malformed_text(Field::Ms, text, LOCKOUT_RULE))?;
    validate_length(ms, LOCKOUT_RULE)
}

fn validate_length(ms: u64, rule: &'static str) -> Result<u64, Error> {
    let wrong = || Error::malformed_text(Field::Ms, Decimal::of(ms).as_str(), rule);
    if (1..=MAX_WINDOW_MS).contains(&ms) { Ok(ms) } else { Err(wrong()) }
}

impl Decision {
    /// Returns whether a check with this decision starts a lockout.
    pub(crate) fn locks_out(&self) -> bool {
        self.kind == Kind::Denied && !self.blocked && self.decided_by != DecidedBy::Nobody
    }

    /// Returns the decision of a peek or a denial as it would be if the key were blocked for `left_ms` from `now_ms`.
    pub(crate) fn blocked_for(self, left_ms: u64, now_ms: u64) -> Decision {
        let is_denied = self.kind == Kind::Denied;
        Decision {
            kind: Kind::Denied,
            remaining: 0,
            reset_after_ms: if is_denied && self.remaining == 0 { self.reset_after_ms.max(left_ms) } else { left_ms },
            retry_after_ms: self.retry_after_ms.filter(|_| is_denied).max(Some(left_ms)),
            at_ms: now_ms.saturating_add(left_ms),
            blocked: true,
            ..self
        }
    }

    /// Merges the denial that started a lockout with the decision of the resulting block.
    pub(crate) fn locked_out(self, block: &Decision) -> Decision {
        let degraded = self.degraded || block.degraded;
        if !block.blocked {
            return Decision { degraded, ..self };
        }
        let retry_after_ms = self.retry_after_ms.max(block.retry_after_ms);
        Decision { policy: self.policy, limit: self.limit, cost: self.cost, retry_after_ms, degraded, ..*block }
    }
}
