//! What can still change about a request's charge, and the limiter's calls that change it.

use crate::attached::Attached;
use crate::key::{BoxFuture, RequestKey};
use crate::preflight;
use crate::settings::Chosen;
use ratelimit_core::{Decision, Limiter};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// A change that is in flight to a store.
pub(crate) type PendingChange = BoxFuture<'static, ()>;

#[derive(Clone, Copy, Default, PartialEq)]
enum State {
    /// The request has what its check took.
    #[default]
    Held,
    /// The layer has refunded it because of its response. The handler can still settle it.
    Refunded,
    /// The handler has corrected it, or an inner denial has rolled it back. That is final.
    Closed,
}

/// The state of a charge, which the layer shares with the handler's tasks and threads.
#[derive(Default)]
pub(crate) struct ChargeState(Mutex<State>);

impl ChargeState {
    pub(crate) fn is_held(&self) -> bool {
        *self.lock() == State::Held
    }

    /// Changes the state if it is `Held`, and returns whether it was.
    fn leave_held(&self, next: State) -> bool {
        let mut state = self.lock();
        let is_held = *state == State::Held;
        if is_held {
            *state = next;
        }
        is_held
    }

    /// Closes the charge, and returns the state that it had.
    fn close(&self) -> State {
        std::mem::replace(&mut self.lock(), State::Closed)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A call to the limiter for the key of a request.
#[derive(Clone, Copy)]
pub(crate) enum Change<'a> {
    RollBack(&'a Decision),
    Refund(&'a Decision),
    Settle(&'a Decision, u32),
    /// The whole cost, never 0, of a request that holds no permits.
    Charge(u32),
    Reset,
}

impl Change<'_> {
    /// Returns whether it makes the request free, which may leave its key unused.
    pub(crate) fn makes_free(self) -> bool {
        matches!(self, Change::RollBack(_) | Change::Refund(_))
    }

    fn apply_in_memory(self, limiter: &Limiter, key: &RequestKey) {
        // These costs are all in range.
        match self {
            Change::RollBack(decision) => _ = limiter.settle(key, decision, 0),
            Change::Refund(decision) => _ = limiter.refund(key, decision),
            Change::Settle(decision, cost) => _ = limiter.settle(key, decision, cost.into()),
            Change::Charge(cost) => _ = limiter.charge(key, cost.into()),
            Change::Reset => _ = limiter.reset(key),
        }
    }
}

/// Who makes a change. A handler can always await its own, but a response waits only if it must.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Author {
    Layer,
    Handler,
}

/// Each method starts its change at once, and returns what its caller waits for.
impl Attached {
    /// Rolls the request back, because an inner limit has denied it.
    pub(crate) fn roll_back(&self) -> Option<PendingChange> {
        let decision = self.grant()?;
        if !self.state.leave_held(State::Closed) {
            return None;
        }
        self.apply(Change::RollBack(decision), Author::Layer)
    }

    /// Refunds the request because of its response, unless the handler has corrected it.
    pub(crate) fn refund_by_response(&self) -> Option<PendingChange> {
        let decision = self.grant()?;
        if !self.state.leave_held(State::Refunded) {
            return None;
        }
        self.apply(Change::Refund(decision), Author::Layer)
    }

    /// Replaces the request's estimate with its true cost.
    pub(crate) fn settle(&self, cost: u32) -> Option<PendingChange> {
        let change = match (self.state.close(), &self.decision) {
            (State::Closed, _) => return None,
            (State::Held, Some(decision)) if decision.is_allowed() || cost > 0 => Change::Settle(decision, cost),
            _ if cost == 0 => return None,
            // The request has got its estimate back already.
            (_, Some(_)) => Change::Charge(cost),
            (_, None) => {
                // Without a key, the limit does not apply to the request.
                self.key.as_ref()?;
                self.settings.estimates_zero.raise();
                Change::Charge(cost)
            }
        };
        self.apply(change, Author::Handler)
    }

    /// Makes the request free at its handler's wish.
    pub(crate) fn refund(&self) -> Option<PendingChange> {
        if self.state.close() != State::Held {
            return None;
        }
        self.apply(Change::Refund(self.grant()?), Author::Handler)
    }

    /// Resets the request's key. It closes the charge, because a later refund would release newer requests' permits.
    pub(crate) fn reset(&self) -> Option<PendingChange> {
        self.state.close();
        self.apply(Change::Reset, Author::Handler)
    }

    /// Returns the decision if it took permits. That of a dry run can be a denial.
    fn grant(&self) -> Option<&Decision> {
        self.decision.as_ref().filter(|decision| decision.is_allowed())
    }

    #[cfg_attr(not(feature = "shared"), expect(unused_variables, reason = "nobody waits for a change in memory"))]
    fn apply(&self, change: Change<'_>, author: Author) -> Option<PendingChange> {
        let key = self.key.as_ref()?;
        // A browser must not need a second place under the cap for its preflights.
        let vacates = self.is_preflight && change.makes_free();
        match self.limited()? {
            Chosen::Memory(limited) => {
                let limiter = limited.limiter();
                change.apply_in_memory(limiter, key);
                if vacates && preflight::is_idle(&limiter.usage(key)) {
                    limiter.reset(key);
                }
                None
            }
            #[cfg(feature = "shared")]
            Chosen::Shared(limited) if vacates && limited.caps_keys() => limited.apply_and_vacate(key, change),
            #[cfg(feature = "shared")]
            Chosen::Shared(limited) => limited.apply(key, change, author, self.settings.dry_run),
            // The response body releases the lease.
            #[cfg(feature = "shared")]
            Chosen::Concurrency(_) => None,
        }
    }
}
