//! From an algorithm's answer to a decision with every field.

use super::{Algorithm, Call, Left};
use crate::decision::{DecidedBy, Decision, Kind};

/// Decides a call at `call.now`, and takes its permits if they are there and `take` says so. Waits are counted from
/// `now_ms`, the caller's own time.
pub(crate) fn decide<A: Algorithm>(
    algorithm: &A,
    state: &mut A::State,
    call: Call,
    take: bool,
    now_ms: u64,
) -> Decision {
    if let Some((left, change)) = algorithm.check(state, call) {
        if take {
            algorithm.take(state, call, change);
        }
        return allowed(left, call, now_ms);
    }
    let denial = algorithm.denial(state, call);
    let nothing = Left { policy: 0, limit: 0, permits: 0, more_at: 0 };
    let left = algorithm.check(state, Call { cost: 0, ..call }).map_or(nothing, |(left, _)| left);
    Decision {
        kind: Kind::Denied,
        policy: denial.policy,
        limit: denial.limit,
        retry_after_ms: Some(denial.retry_at.saturating_sub(now_ms)),
        ..allowed(left, call, now_ms)
    }
}

/// Returns the decision of an allowed call.
#[inline(always)]
pub(crate) fn allowed(left: Left, call: Call, now_ms: u64) -> Decision {
    Decision {
        kind: Kind::Allowed,
        policy: left.policy,
        limit: left.limit,
        remaining: left.permits,
        cost: call.cost,
        reset_after_ms: left.more_at.saturating_sub(now_ms),
        retry_after_ms: Some(0),
        at_ms: call.now,
        degraded: false,
        timed_out: false,
        decided_by: DecidedBy::Store,
    }
}

/// Returns the decision of a call that no policy with this limit can allow.
pub(crate) fn exceeds_limit(algorithm: &impl Algorithm, cost: u32, now_ms: u64) -> Decision {
    let (policy, limit) = algorithm.exceeded(cost).unwrap_or_default();
    Decision { kind: Kind::ExceedsLimit, policy, limit, cost, at_ms: now_ms, ..Decision::default() }
}
