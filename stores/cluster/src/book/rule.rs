//! The policy parameters that a share needs.

use ratelimit_core::PolicyData;

/// The numbers of a policy in the units of a share.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Rule {
    Window {
        window_ms: u64,
    },
    /// A full bucket has `full` units. A permit takes `permit` units, a millisecond brings `refill`.
    Bucket {
        full: u64,
        permit: u64,
        refill: u64,
    },
    Log {
        window_ms: u64,
    },
}

impl Rule {
    pub(crate) fn new(policy: PolicyData) -> Rule {
        let PolicyData { limit, window_ms, .. } = policy;
        match (policy.refill, policy.algorithm) {
            (Some(refill), _) => Rule::Bucket { full: limit * window_ms, permit: window_ms, refill },
            (None, "sliding_window") => Rule::Log { window_ms },
            (None, _) => Rule::Window { window_ms },
        }
    }

    /// Returns what a call of this cost adds to a share.
    pub(crate) fn amount(self, cost: u32) -> u64 {
        match self {
            Rule::Bucket { permit, .. } => u64::from(cost).saturating_mul(permit),
            Rule::Window { .. } | Rule::Log { .. } => cost.into(),
        }
    }
}
