//! What the handles of one limit share in a process.

use super::backend::Backend;
use super::degraded::Reported;
use super::health::Health;
use super::refusals::Refusals;
use crate::clock::Clock;
use crate::config::Config;
use crate::decision::Decision;
use crate::error::Error;
use crate::limiter::Limiter;
use crate::policy::Policy;
use crate::queue::Queue;
use crate::records::Records;
use crate::sync::{Lock, Once};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

/// The state of one name with its policies in one store. It can outlive its handles and the connection.
pub struct Limit {
    pub(super) name: String,
    pub(super) records: Records,
    /// The largest cost that can be allowed.
    pub(super) max_cost: u64,
    /// The clock of deadlines, and of [`Health`].
    pub(super) clock: Clock,
    pub(super) queue: Arc<Queue>,
    pub(super) refusals: Lock<Refusals>,
    /// The state of a store that reports to none of its own.
    pub(super) health: Arc<Health>,
    pub(super) reported: Reported,
    /// Decides while the store does not. It is made at the first need.
    local: Once<Option<Limiter>>,
}

impl Limit {
    /// # Errors
    /// If a policy is out of range.
    pub fn new(
        name: &str,
        policies: &[Policy],
        backend: &dyn Backend,
        max_waiters: u32,
        clock: Clock,
    ) -> Result<Arc<Limit>, Error> {
        Ok(Arc::new(Limit {
            name: name.into(),
            records: Records::new(policies)?,
            max_cost: policies.iter().map(|policy| policy.data().limit).min().unwrap_or(0),
            clock,
            queue: backend.own_queue().unwrap_or_else(|| Queue::new(max_waiters)),
            refusals: Lock::default(),
            health: Arc::default(),
            reported: Reported::default(),
            local: Once::new(),
        }))
    }

    /// Returns whether forgetting this state could change a decision.
    pub fn holds_counts(&self) -> bool {
        let now_ms = self.clock.now_ms();
        let has_keys = |local: &Limiter| {
            local.sweep();
            !local.is_empty()
        };
        self.used_local().is_some_and(has_keys) || self.refusals.lock().holds_any(now_ms)
    }

    pub(super) fn local(&self, max_identities: u64) -> Option<&Limiter> {
        let config = || Config::with_clock(self.records.policies(), self.clock.clone()).max_identities(max_identities);
        self.local.get_or_init(|| Limiter::from_config(config()).ok()).as_ref()
    }

    pub(super) fn used_local(&self) -> Option<&Limiter> {
        self.local.get()?.as_ref()
    }

    /// Returns the decision for a key that has taken nothing.
    pub(super) fn decide_new_key(&self, cost: u32, now_ms: u64) -> Option<Decision> {
        self.records.decide(&mut Vec::new(), now_ms, cost.into(), false).ok()
    }

    /// Returns an allowed decision that refers to the first policy and has nothing left.
    pub(super) fn plain_decision(&self, cost: u32, at_ms: u64) -> Decision {
        let limit = self.records.policies().first().map_or(0, |policy| policy.data().limit);
        let limit = u32::try_from(limit).unwrap_or(u32::MAX);
        Decision { limit, cost, at_ms, retry_after_ms: Some(0), ..Decision::default() }
    }
}

impl fmt::Debug for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Limit").field("name", &self.name).finish_non_exhaustive()
    }
}
