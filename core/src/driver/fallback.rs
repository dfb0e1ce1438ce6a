//! Who answers a call that its store did not answer, and what the operator reads about it.

use super::backend::apply_in_memory;
use super::breaker::Health;
use super::deny_cache::Id;
use super::operation::{Failure, Operation, Reply};
use super::request::{Outcome, Purpose};
use super::settings::OnFailure;
use super::supervisor::Supervisor;
use crate::decision::{DecidedBy, Decision, Kind};
use crate::error::write_quoted;
use crate::key::KeyRef;
use crate::limiter::Limiter;
use crate::sync::{AtomicU64, Lock, Ordering};
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;

/// The wait of a check that `deny` refuses.
const DENIED_MS: u64 = 1_000;
/// The pause of a call that waits for its store.
pub(super) const PAUSE_MS: u64 = 50;
/// How often a warning is repeated.
const WARNING_MS: u64 = 1_000;

/// What the operator has been told about a limit.
#[derive(Default)]
pub(super) struct Reported {
    /// When the next warning is due: of a failed store, and of a busy one.
    due_ms: Lock<[u64; 2]>,
    /// The server whose failure was reported last, until its recovery is reported.
    failed: Lock<Option<Arc<Health>>>,
    /// 1 while there is such a server. It is read without the lock.
    has_failed: AtomicU64,
}

impl Supervisor {
    /// Answers an operation without the store, and warns.
    #[cold]
    pub(super) fn answer_without_store(
        &self,
        operation: Operation<KeyRef<'_>>,
        at_ms: Option<u64>,
        purpose: Purpose,
        failure: Failure,
        health: &Arc<Health>,
    ) -> Outcome {
        let waits = match purpose {
            Purpose::Internal { .. } => return Outcome { reply: Reply::Done, failure: Some(failure) },
            Purpose::Wait { .. } => true,
            Purpose::Call | Purpose::Part => false,
        };
        // A call that waits and is denied tries again after a pause.
        let rule = match (self.settings.on_failure, failure.is_busy(), waits) {
            (OnFailure::Deny, ..) | (_, true, true) => OnFailure::Deny,
            (OnFailure::Allow, false, false) => OnFailure::Allow,
            (OnFailure::Allow | OnFailure::Local, ..) => OnFailure::Local,
        };
        let effect = match operation {
            _ if waits && rule == OnFailure::Deny => "calls wait for it",
            Operation::Charge { .. } | Operation::Block { .. } if rule != OnFailure::Local => {
                "charges and blocks may be lost"
            }
            _ => rule.effect(),
        };
        let decide = |operation, cost| {
            let now_ms = at_ms.unwrap_or_else(|| self.time_ms());
            let local = if rule == OnFailure::Local { self.decide_locally(operation, now_ms) } else { None };
            let mut decision = local.unwrap_or_else(|| Decision {
                decided_by: DecidedBy::Nobody,
                ..self.rules().plain_decision(cost, now_ms)
            });
            if rule == OnFailure::Deny {
                let wait_ms = if waits { PAUSE_MS } else { DENIED_MS };
                (decision.kind, decision.reset_after_ms) = (Kind::Denied, wait_ms);
                decision.retry_after_ms = Some(wait_ms);
            }
            Reply::Decision(Decision { degraded: true, ..decision })
        };
        let (reply, lost) = match operation {
            Operation::Decide { cost, .. } | Operation::Charge { cost, .. } => (decide(operation, cost), None),
            Operation::Block { .. } => (decide(operation, 1), None),
            Operation::Remaining(key) if rule == OnFailure::Local => {
                (Reply::Count(decide(Operation::Decide { key, cost: 1, take: false }, 1).count()), None)
            }
            Operation::Remaining(_)
            | Operation::Refund { .. }
            | Operation::Release { .. }
            | Operation::Sweep
            | Operation::Len => (Reply::Count(0), None),
            Operation::Reset(_) => (Reply::Count(0), Some("reset may have done nothing")),
            Operation::Clear => (Reply::Done, Some("clear may have done nothing")),
        };
        if lost.is_some() || self.is_warning_due(&failure) {
            self.report_failure(&failure, lost.unwrap_or(effect), health);
        }
        Outcome { reply, failure: Some(failure) }
    }

    /// Reports once that a store that had failed answers again.
    #[inline]
    pub(super) fn report_recovery(&self) {
        let reported = &self.limit.reported;
        if reported.has_failed.load(Ordering::Relaxed) == 0 {
            return;
        }
        let mut failed = reported.failed.lock();
        // A server that only this value refers to is no longer one of the store.
        if failed.take_if(|health| !health.is_troubled() || Arc::strong_count(health) == 1).is_some() {
            reported.has_failed.store(0, Ordering::Relaxed);
            drop(failed);
            (self.settings.warn)(&self.message("works again"));
        }
    }

    /// Returns a sentence about the store of this limit.
    pub(super) fn message(&self, state: &str) -> String {
        let mut name = String::new();
        let _ = write_quoted(&mut name, &self.limit.name);
        format!("the store of the limit {name} ({}) {state}", self.backend.describe())
    }

    /// Answers an operation that has a decision, by what this process knows.
    pub(super) fn decide_locally(&self, operation: Operation<KeyRef<'_>>, now_ms: u64) -> Option<Decision> {
        if let Operation::Decide { key, cost, .. } = operation
            && let Some(refusal) = self.limit.deny_cache.lock().last(&Id::new(key), self.rules().limits, cost, now_ms)
        {
            return Some(refusal);
        }
        let reply = self.apply_locally(self.limit.local(self.settings.max_identities)?, operation, now_ms)?;
        Some(Decision { decided_by: DecidedBy::Local, ..reply.decision() })
    }

    /// Runs an operation on the limiter of this process, under the limits of this handle.
    pub(super) fn apply_locally(
        &self,
        local: &Limiter,
        operation: Operation<KeyRef<'_>>,
        now_ms: u64,
    ) -> Option<Reply> {
        let view = if local.policies() == self.policies() { None } else { local.with_policies(self.policies()).ok() };
        apply_in_memory(view.as_ref().unwrap_or(local), operation, Some(now_ms)).ok()
    }

    fn is_warning_due(&self, failure: &Failure) -> bool {
        let now_ms = self.limit.clock.now_ms();
        let due_ms = &mut self.limit.reported.due_ms.lock()[usize::from(failure.is_busy())];
        let is_due = now_ms >= *due_ms;
        if is_due {
            *due_ms = now_ms + WARNING_MS;
        }
        is_due
    }

    fn report_failure(&self, failure: &Failure, effect: &str, health: &Arc<Health>) {
        if !failure.is_busy() {
            *self.limit.reported.failed.lock() = Some(Arc::clone(health));
            self.limit.reported.has_failed.store(1, Ordering::Relaxed);
        }
        let state = if failure.is_busy() { "is busy" } else { "cannot be used" };
        (self.settings.warn)(&self.message(&format!("{state}, so {effect}: {}", failure.cause())));
    }
}
