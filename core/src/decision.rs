//! The answer of a limiter.

use core::fmt;

/// The four kinds of answer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(rename_all = "snake_case"))]
pub enum Kind {
    /// The permits were taken (or, for a peek, could be).
    #[default]
    Allowed,
    /// Too few permits are left now. Nothing was taken.
    Denied,
    /// The key is new, and `max_identities` other keys are stored. Nothing was taken.
    Saturated,
    /// The cost is above the limit, so waiting never helps. Nothing was taken.
    ExceedsLimit,
}

impl Kind {
    /// Returns the kind's name, the same in every language.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Kind::Allowed => "allowed",
            Kind::Denied => "denied",
            Kind::Saturated => "saturated",
            Kind::ExceedsLimit => "exceeds_limit",
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// Who made a decision.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize), serde(rename_all = "snake_case"))]
pub enum DecidedBy {
    /// The place where the limiter keeps its counts: memory, a folder, a server or a cluster.
    #[default]
    Store,
    /// A limiter in this process, because the store was busy or had failed.
    Local,
    /// Nothing counted the call: `on_store_error` allowed or denied it.
    Nobody,
}

impl DecidedBy {
    /// All values, in the order of their numbers.
    pub const ALL: [DecidedBy; 3] = [DecidedBy::Store, DecidedBy::Local, DecidedBy::Nobody];

    /// Returns the name, the same in every language.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            DecidedBy::Store => "store",
            DecidedBy::Local => "local",
            DecidedBy::Nobody => "nobody",
        }
    }
}

/// The answer to a call: whether it is allowed, what is left, and how long to wait.
///
/// Waits are milliseconds from the caller's own `now_ms`. A refusal is a value, not an error, and takes nothing.
///
/// ```
/// use ratelimit_core::{Kind, Limiter};
///
/// let limiter: Limiter = "1/minute".parse()?;
/// limiter.check_at("ada", 15_000, 1)?;
/// let decision = limiter.check_at("ada", 15_001, 1)?;
/// assert_eq!(decision.kind, Kind::Denied);
/// assert_eq!(decision.retry_after_ms, Some(44_999));
/// assert_eq!(decision.retry_after_seconds(), Some(45));
/// # Ok::<(), ratelimit_core::Error>(())
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct Decision {
    /// Which of the four answers this is.
    pub kind: Kind,
    /// Index of the policy that the decision is about. Saturated: 0. Exceeds_limit: the first one that is exceeded.
    pub policy: u8,
    /// The limit or capacity of that policy.
    pub limit: u32,
    /// Permits that could still be taken at once, the smallest number over the policies. Saturated and exceeds_limit: 0.
    pub remaining: u32,
    /// The permits that were asked for.
    pub cost: u32,
    /// Time until `remaining` next goes up; 0 if nothing is taken. Saturated: as `retry_after_ms`. Exceeds_limit: 0.
    pub reset_after_ms: u64,
    /// The shortest wait after which the same call is allowed, if nobody else takes permits. Allowed: 0. Saturated: the
    /// time after which a new key may find room. Exceeds_limit: none.
    pub retry_after_ms: Option<u64>,
    /// The time of the decision: the latest of `now_ms`, the key's last allowed call and the last sweep. Saturated and
    /// exceeds_limit: `now_ms`.
    pub at_ms: u64,
    /// Whether the decision may not be exact: a shared store was busy or had failed, or a cluster has lost a process.
    /// False for a [`Limiter`](crate::Limiter).
    #[cfg_attr(feature = "serde", serde(default))]
    pub degraded: bool,
    /// Whether a call that waits, such as [`consume_blocking`](crate::Limiter::consume_blocking), gave up because its
    /// timeout is too short. False for all other calls.
    #[cfg_attr(feature = "serde", serde(default))]
    pub timed_out: bool,
    /// Who made the decision. A refund goes there.
    #[cfg_attr(feature = "serde", serde(default))]
    pub decided_by: DecidedBy,
    /// Whether the key is blocked until `at_ms`, by [`block`](crate::Limiter::block) or a lockout.
    #[cfg_attr(feature = "serde", serde(default))]
    pub blocked: bool,
}

impl Decision {
    /// Returns whether the permits were taken.
    #[must_use]
    pub const fn is_allowed(&self) -> bool {
        matches!(self.kind, Kind::Allowed)
    }

    /// Returns `reset_after_ms` in whole seconds, rounded up.
    #[must_use]
    pub const fn reset_after_seconds(&self) -> u64 {
        self.reset_after_ms.div_ceil(1000)
    }

    /// Returns `retry_after_ms` in whole seconds, rounded up: at least 1 when denied or saturated.
    #[must_use]
    pub const fn retry_after_seconds(&self) -> Option<u64> {
        match self.retry_after_ms {
            Some(ms) => Some(ms.div_ceil(1000)),
            None => None,
        }
    }
}
