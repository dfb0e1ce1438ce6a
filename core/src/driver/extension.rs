//! What a layer above the driver needs in order to bring its own local fallback.

use super::breaker::Breaker;
use super::call::Call;
use super::deny_cache::Ticket;
use super::error::Failure;
use super::fallback::choose;
use super::mode::Mode;
use super::query::Query;
use super::request::LATE_MS;
use super::settings::OnFailure;
use super::supervisor::Supervisor;
use super::warnings::Topic;
use crate::decision::Decision;
use crate::key::KeyRef;
use crate::operation::Operation;
use crate::sync::Shared;
use alloc::boxed::Box;
use alloc::sync::Arc;
use core::any::Any;

/// State that such a layer keeps with a limit. The type is erased, so a program without the layer has none of its code.
pub(crate) trait Extension: Any + Shared {}

impl<T: Any + Shared> Extension for T {}

pub(crate) type StoreCheck = Call<Result<Decision, Failure>>;

impl Supervisor {
    /// Returns the state that all handles of the limit share in this process.
    pub(crate) fn extension<T: Extension + Clone + Default>(&self) -> T {
        let state: &dyn Any = &**self.limit.extension.get_or_init(|| Box::new(T::default()));
        state.downcast_ref().cloned().unwrap_or_else(|| unreachable!("a limit has one extension"))
    }

    /// Returns the time of deadlines, which a test clock does not move.
    pub(crate) fn steady_ms(&self) -> u64 {
        self.limit.clock.now_ms()
    }

    /// Starts a check or a peek of one permit without deny cache, fallback and stats. A late grant is rolled back.
    ///
    /// `left_ms` is what remains of the caller's timeout, if it has one. Such a call outlasts the deadline while the store
    /// is only busy.
    pub(crate) fn check_in_store(self: &Arc<Self>, key: KeyRef<'_>, take: bool, left_ms: Option<u64>) -> StoreCheck {
        let deadline_ms = self.settings.deadline_ms;
        // The request can be sent until this timeout, and a late grant must still find its background task.
        let timeout_ms = Mode::of_try(left_ms).timeout_ms(deadline_ms).min(deadline_ms.max(LATE_MS / 2));
        self.request(Operation::Decide { key, cost: 1, take }, None, Mode::Strict { timeout_ms, fails_fast: true })
            .map(|outcome| outcome.failure.map_or_else(|| Ok(outcome.reply.decision()), Err))
    }

    /// Returns whether the circuit breaker of a key is open, and has a background probe that will close it.
    pub(crate) fn awaits_probe(&self, key: KeyRef<'_>) -> bool {
        let breaker = self.profile.transport.has_connections().then(|| Breaker::new(self, Some(key), None));
        let open = breaker.filter(|breaker| breaker.is_open(self.settings.deadline_ms, self.steady_ms()));
        open.inspect(|breaker| breaker.probe_if_open(self, Some(key))).is_some()
    }

    /// Warns of a failed [`check_in_store`](Supervisor::check_in_store), and returns who decides instead.
    pub(crate) fn report_failure(self: &Arc<Self>, key: KeyRef<'_>, failure: &Failure) -> OnFailure {
        let check = Operation::Decide { key, cost: 1, take: true };
        let rule = choose(&check, Mode::Immediate, failure, self.settings.on_failure);
        let ticket = Ticket::new(self, Query::Apply(check), 0, false, Mode::Immediate);
        let breaker = Breaker::new(self, Some(key), ticket.key_hash());
        self.queue_warning(Topic::of_read(failure), rule.effect(), failure, &breaker.health, true);
        self.emit_warnings();
        rule
    }
}
