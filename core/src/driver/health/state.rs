//! The states of a circuit breaker, and the rule that derives the state from the evidence about a server.
//!
//! The state is never stored. Limiters with different deadlines share a server, so each call derives its own.

/// This many consecutive failures open the breaker.
pub(super) const MAX_FAILURES: u32 = 5;

/// What a process knows about a server, as far as it concerns one call.
#[derive(Clone, Copy, Debug)]
pub(super) struct Evidence {
    /// The store has reported work that holds up all calls, such as a cluster's leader election.
    pub(super) is_preparing: bool,
    /// The failures since the last reply.
    pub(super) failures: u32,
    /// A request has timed out, and the server has sent no reply for as long as the call's deadline.
    pub(super) has_timed_out: bool,
    /// Which keys the failures and the timeout concern.
    pub(super) scope: Scope,
    /// A stall of this process may explain the timeout, or no probe has tested the last failure for a while.
    pub(super) is_weak: bool,
    /// The process has been frozen since the last failure.
    pub(super) is_stale: bool,
}

/// The keys that a failure concerns. It is `AllKeys` unless the user's client may hide several shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    AllKeys,
    /// Only some keys have failed, and the call's key is one of them.
    ThisKey,
    /// Only some keys have failed, and the call's key is not one of them.
    OtherKeys,
}

/// The state of a circuit breaker. Any reply of the server ends the four open states.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BreakerState {
    /// Requests are sent. Failures open the breaker, and so does a timeout, which `Health::explain` defines.
    Closed,
    /// Closed for as long as the store reports that it is preparing. Nothing opens the breaker meanwhile.
    Busy,
    /// The server has failed. Requests fail at once with an error, so `on_store_error` applies.
    Open,
    /// Like `Open`, but only for the keys that have failed. The breaker is closed for all others.
    OpenForKey,
    /// Open on weak evidence, so no check may fail open before a probe confirms the failure. A check that the local
    /// fallback can decide fails at once as *busy*. All other requests are still sent.
    Unproven,
    /// Open on evidence from before a freeze. Like `Unproven`, but one check is sent at once to get new evidence.
    /// Only a store with its own connections gets into this state.
    Stale,
}

impl Evidence {
    pub(super) fn state(self) -> BreakerState {
        let has_failed = self.has_timed_out || self.failures >= MAX_FAILURES;
        if self.is_preparing {
            BreakerState::Busy
        } else if !has_failed || self.scope == Scope::OtherKeys {
            BreakerState::Closed
        } else if self.is_stale {
            BreakerState::Stale
        } else if self.is_weak {
            BreakerState::Unproven
        } else if self.scope == Scope::ThisKey {
            BreakerState::OpenForKey
        } else {
            BreakerState::Open
        }
    }
}

#[cfg(test)]
mod tests {
    use super::BreakerState::{Busy, Closed, Open, OpenForKey, Stale, Unproven};
    use super::Evidence;
    use super::Scope::{AllKeys, OtherKeys, ThisKey};

    const HEALTHY: Evidence = Evidence {
        is_preparing: false,
        failures: 0,
        has_timed_out: false,
        scope: AllKeys,
        is_weak: false,
        is_stale: false,
    };
    const REFUSING: Evidence = Evidence { failures: 5, ..HEALTHY };
    const HUNG: Evidence = Evidence { has_timed_out: true, ..HEALTHY };

    #[test]
    fn the_evidence_gives_the_state() {
        let table = [
            (HEALTHY, Closed),
            (Evidence { failures: 4, ..HEALTHY }, Closed),
            (REFUSING, Open),
            (HUNG, Open),
            // A cluster that elects a leader.
            (Evidence { is_preparing: true, ..HEALTHY }, Busy),
            (Evidence { is_preparing: true, ..REFUSING }, Busy),
            (Evidence { is_preparing: true, ..HUNG }, Busy),
            // One dead shard behind the user's client.
            (Evidence { scope: ThisKey, ..REFUSING }, OpenForKey),
            (Evidence { scope: ThisKey, failures: 1, ..HEALTHY }, Closed),
            (Evidence { scope: OtherKeys, ..REFUSING }, Closed),
            (Evidence { scope: OtherKeys, is_weak: true, ..HUNG }, Closed),
            // Callers that cancel before the deadline.
            (Evidence { is_weak: true, ..HUNG }, Unproven),
            (Evidence { is_weak: true, scope: ThisKey, ..HUNG }, Unproven),
            // A serverless function after a freeze.
            (Evidence { is_stale: true, ..REFUSING }, Stale),
            (Evidence { is_stale: true, is_weak: true, ..HUNG }, Stale),
            (Evidence { is_stale: true, failures: 1, ..HEALTHY }, Closed),
        ];
        for (evidence, state) in table {
            assert_eq!(evidence.state(), state, "{evidence:?}");
        }
    }
}
