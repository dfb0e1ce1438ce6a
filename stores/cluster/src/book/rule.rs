//! The policy parameters that a share needs.

use ratelimit_core::{Policy, PolicyData, Window};

/// The numbers of a policy in the units of a share.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Rule {
    Window(Window),
    /// A full bucket has `full` units. A permit takes `permit` units, a millisecond brings `refill`.
    Bucket {
        full: u64,
        permit: u64,
        refill: u64,
    },
    Log(Window),
}

impl Rule {
    pub(crate) fn new(policy: &Policy) -> Rule {
        let PolicyData { algorithm, limit, window_ms, refill, .. } = policy.data();
        match (refill, algorithm) {
            (Some(refill), _) => Rule::Bucket { full: limit * window_ms, permit: window_ms, refill },
            (None, "sliding_window") => Rule::Log(policy.window()),
            (None, _) => Rule::Window(policy.window()),
        }
    }

    /// Returns what a call of this cost adds to a share.
    pub(crate) fn amount(self, cost: u32) -> u64 {
        match self {
            Rule::Bucket { permit, .. } => u64::from(cost).saturating_mul(permit),
            Rule::Window { .. } | Rule::Log { .. } => cost.into(),
        }
    }

    /// Returns the time under which a log keeps a grant made at `at_ms`.
    pub(crate) fn grant_time_ms(self, at_ms: u64) -> u64 {
        if let Rule::Log(window) = self { window.round_down_ms(at_ms) } else { at_ms }
    }
}

/// Returns whether two times are in the same fixed window.
pub(super) fn is_same_window(window: Window, a_ms: u64, b_ms: u64) -> bool {
    window.bounds_ms(a_ms).contains(&b_ms)
}
