//! What a key has used of each policy.

use crate::decision::Decision;
use core::time::Duration;

/// What a key has used of one policy, for a usage page or a quota header.
///
/// A blocked key shows its state at the end of the block.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct Usage {
    /// Index of the policy.
    pub policy: u8,
    /// The limit or capacity of that policy.
    pub limit: u32,
    /// Permits that count against the key. Charges and views can put it above the limit. For a token bucket it is the
    /// missing permits, rounded up.
    pub used: u32,
    /// `limit - used`, or 0 if that is negative.
    pub remaining: u32,
    /// Time until a fixed window ends, even if it is unused. For other algorithms it is the time until `remaining`
    /// increases, or 0 if it cannot.
    pub reset_after_ms: u64,
    /// Whether the key is blocked, by [`block`](crate::Limiter::block) or a lockout.
    pub blocked: bool,
}

impl Usage {
    /// Returns the time until the window ends or `remaining` increases: `reset_after_ms` as a [`Duration`].
    #[must_use]
    pub const fn reset_after(&self) -> Duration {
        Duration::from_millis(self.reset_after_ms)
    }

    /// Reads a store's reply, which is a decision whose `cost` is `used`.
    #[doc(hidden)]
    #[must_use]
    pub fn from_reply(reply: &Decision) -> Usage {
        let Decision { policy, limit, cost: used, reset_after_ms, blocked, .. } = *reply;
        Usage { policy, limit, used, remaining: limit.saturating_sub(used), reset_after_ms, blocked }
    }
}
