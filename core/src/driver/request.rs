//! The path of one operation to a remote store and back, from top to bottom:
//!
//! 1. The process answers it, if it needs no store.
//! 2. The deny cache repeats a recent denial.
//! 3. The circuit breaker fails it at once, if its server has failed.
//! 4. A check is shed, if its server is too overloaded to answer it in time.
//! 5. It is sent, and the caller waits for the reply until the deadline.
//! 6. The breaker and the deny cache see the result. Without a reply, the fallback answers.
//! 7. If the caller has stopped waiting, a background task reads the reply, and rolls back a grant.
//!
//! The last two steps are in `in_flight.rs`.

use super::backend::{Sent, Times, task_of};
use super::call::{Call, Step, Work};
use super::deny_cache::Ticket;
use super::error::Failure;
use super::in_flight::{InFlight, OnFreed};
use super::load::{Candidate, Load};
use super::mode::Mode;
use super::query::Query;
use super::settings::OnFailure;
use super::supervisor::Supervisor;
use crate::decision::DecidedBy;
use crate::key::KeyRef;
use crate::operation::{Operation, Reply};
use alloc::boxed::Box;
use alloc::sync::Arc;
use core::task::Waker;

/// How long a background task waits for a reply.
pub(super) const LATE_MS: u64 = 10_000;
pub(super) const TIMED_OUT: &str = "no answer before the timeout";
const SHED: &str = "the call was not sent, because earlier calls were answered late";

/// A reply, and the failure that made it degraded.
#[derive(Clone)]
pub(super) struct Outcome {
    pub(super) reply: Reply,
    pub(super) failure: Option<Failure>,
}

impl From<Reply> for Outcome {
    fn from(reply: Reply) -> Outcome {
        Outcome { reply, failure: None }
    }
}

/// A request that either had its outcome at once, or was passed to the store.
pub(super) enum Started {
    Done(Outcome),
    Sent(Box<Request>),
}

/// A caller that waits for a reply.
pub(super) struct Request {
    /// Moves to a background task when the caller stops waiting.
    in_flight: Option<InFlight>,
    /// `None` once the store has ended the request.
    sent: Option<Sent>,
    /// When the current deadline started.
    began_ms: u64,
    /// When the caller stops waiting, even for a store that is only busy.
    ends_ms: u64,
    /// False for a rollback while the circuit breaker is open.
    is_awaited: bool,
    has_missed_deadline: bool,
    /// False once the store has reported that it did not execute the request.
    pub(super) may_have_run: bool,
}

impl Supervisor {
    /// Starts a validated operation. `at_ms` replaces the store's clock.
    #[inline]
    pub(super) fn request(
        self: &Arc<Self>,
        operation: Operation<KeyRef<'_>>,
        at_ms: Option<u64>,
        mode: Mode,
    ) -> Call<Outcome> {
        self.query(Query::Apply(operation), at_ms, mode)
    }

    #[inline]
    pub(super) fn query(self: &Arc<Self>, query: Query<KeyRef<'_>>, at_ms: Option<u64>, mode: Mode) -> Call<Outcome> {
        if !self.is_remote() {
            return Call::done(self.request_directly(query, at_ms, mode));
        }
        self.request_remotely(query, at_ms, mode)
    }

    fn request_remotely(self: &Arc<Self>, query: Query<KeyRef<'_>>, at_ms: Option<u64>, mode: Mode) -> Call<Outcome> {
        match self.start_request(query, at_ms, mode) {
            Started::Done(outcome) => Call::done(outcome),
            Started::Sent(request) if request.is_awaited => Call::boxed(request),
            Started::Sent(_) => Call::done(Reply::Count(0).into()),
        }
    }

    pub(super) fn start_request(self: &Arc<Self>, query: Query<KeyRef<'_>>, at_ms: Option<u64>, mode: Mode) -> Started {
        let (operation, has_own_time) = (query.operation(), at_ms.is_some());
        let (at_ms, now_ms) = (at_ms.or_else(|| self.given_time_ms()), self.limit.clock.now_ms());
        self.limit.late_grants.sweep(now_ms);
        if let (Some(unused), Some(key)) = (self.limit.late_grants.observe(operation), operation.key()) {
            self.return_unused(*key, unused, at_ms);
        }
        if let Some(reply) = self.answer_in_process(query, at_ms) {
            return Started::Done(reply.into());
        }

        let mut ticket = Ticket::new(self, query, at_ms.unwrap_or(now_ms), has_own_time, mode);
        let locks_out = self.lockout_ms(mode).is_some();
        let max_age_ms = (!has_own_time && mode.has_fallback()).then_some(self.settings.refusal_memory_ms);
        if let Some(denial) = self.limit.deny_cache.lookup(&mut ticket, operation, max_age_ms, locks_out) {
            return Started::Done(Reply::Decision(denial).into());
        }
        let mut in_flight = InFlight::new(self, query, at_ms, mode, ticket);

        let (deadline_ms, timeout_ms) = (self.settings.deadline_ms, mode.timeout_ms(self.settings.deadline_ms));
        let rejection = match mode {
            Mode::Waiting { .. } if timeout_ms == 0 => Some(Failure::Busy(TIMED_OUT.into())),
            Mode::Strict { fails_fast: false, .. } | Mode::Rollback { .. } => None,
            // On weak evidence of a failure, a request that the fallback cannot decide is sent anyway.
            _ => in_flight.breaker.reject(mode, deadline_ms, now_ms).filter(|failure| {
                let is_check = matches!(operation, Operation::Decide { .. });
                !failure.is_busy() || (is_check && self.settings.on_failure != OnFailure::Deny)
            }),
        };
        if let Some(failure) = rejection {
            return Started::Done(in_flight.finish(Err(failure)));
        }

        let ends_ms = now_ms.saturating_add(timeout_ms);
        let send_until_ms = match mode {
            Mode::Strict { .. } | Mode::LeaseAttempt { .. } | Mode::LeaseRelease { is_last_try: false } => ends_ms,
            Mode::Rollback { .. } | Mode::LeaseRelease { is_last_try: true } => now_ms + LATE_MS,
            Mode::Immediate | Mode::Waiting { .. } | Mode::Resend { .. } => ends_ms.min(now_ms + deadline_ms),
        };
        let useful_ms = mode.useful_ms(&operation, deadline_ms);
        let candidate = Candidate { key_hash: in_flight.ticket.key_hash(), deadline_ms, send_until_ms, useful_ms };
        let Some(position) = in_flight.breaker.health.load.admit(candidate, now_ms) else {
            return Started::Done(in_flight.finish(Err(Failure::Busy(SHED.into()))));
        };
        in_flight.position = Some(position);

        let is_awaited = !matches!(mode, Mode::Rollback { .. }) || !in_flight.breaker.is_open(deadline_ms, now_ms);
        if let (Mode::Rollback { .. }, Some(key), true) = (mode, operation.key(), is_awaited) {
            in_flight.hold.insert(self.limit.queue.hold(*key)).will_return();
        }
        // Replies can be reordered here: a denial that this check causes can arrive before the check is cancelled.
        if locks_out && !self.profile.transport.has_connections() {
            in_flight.expect_late_grant();
        }
        in_flight.breaker.sending(now_ms);
        let times = Times { at_ms, deadline_ms, send_until_ms: position.send_until_ms };
        let sent = self.backend.send(in_flight.ticket.to_query(query), times);
        Started::Sent(Box::new(Request {
            in_flight: Some(in_flight),
            sent: Some(sent),
            began_ms: now_ms,
            ends_ms,
            is_awaited,
            has_missed_deadline: false,
            may_have_run: true,
        }))
    }

    /// Does the part of an operation that concerns this process. Returns the reply if the store is not needed.
    #[inline]
    pub(super) fn answer_in_process(&self, query: Query<KeyRef<'_>>, at_ms: Option<u64>) -> Option<Reply> {
        let Query::Apply(operation) = query else { return None };
        let now_ms = || at_ms.unwrap_or_else(|| self.time_ms());
        let locally = || self.apply_locally(self.limit.used_local()?, operation, now_ms());
        let rules = self.rules();
        let if_above_limit = |cost| (cost > rules.max_cost).then(|| rules.above_limit(operation, now_ms()));
        match operation {
            Operation::Decide { cost, .. } => if_above_limit(cost),
            // It may start a sweep in a table, whatever the limit.
            Operation::Remaining(_) if !self.is_remote() => None,
            Operation::Remaining(_) | Operation::Charge { .. } | Operation::Block { .. } => if_above_limit(1),
            Operation::Release { decision, .. } if decision.cost == 0 => Some(Reply::Count(0)),
            // Permits return to whoever counted them.
            Operation::Refund { key, decision } | Operation::Release { key, decision } => match decision.decided_by {
                DecidedBy::Store => None,
                DecidedBy::Local => locally().inspect(|_| self.limit.queue.wake(key)).or(Some(Reply::Count(0))),
                DecidedBy::Nobody => Some(Reply::Count(0)),
            },
            Operation::Reset(_) | Operation::Clear => locally().and(None),
            // A remote store expires keys by itself.
            Operation::Sweep => self.is_remote().then_some(Reply::Count(0)),
            Operation::Len => None,
        }
    }
}

impl Request {
    /// Returns its number among the requests to a server, if it has gone to that one.
    pub(super) fn number_in(&self, load: &Load) -> Option<u64> {
        let in_flight = self.in_flight.as_ref()?;
        core::ptr::eq(&in_flight.breaker.health.load, load).then_some(in_flight.position?.number)
    }

    pub(super) fn notify_when_freed(&mut self, on_freed: OnFreed) {
        if let Some(in_flight) = &mut self.in_flight {
            in_flight.on_freed = Some(on_freed);
        }
    }
}

impl Work<Outcome> for Request {
    fn poll(&mut self, waker: &Waker) -> Result<Outcome, Step<Outcome>> {
        let Some(in_flight) = &mut self.in_flight else { return Err(Step::Sleep(None)) };
        let (supervisor, breaker) = (&in_flight.supervisor, &in_flight.breaker);
        // The time is read first, so a reply that has arrived by then wins over the deadline.
        let (now_ms, mut deadline_ms) = (supervisor.limit.clock.now_ms(), supervisor.settings.deadline_ms);
        let mut poll_in_ms = u64::MAX;
        let result = match &mut self.sent {
            Some(Sent::Done(result)) => Some(result.clone()),
            Some(Sent::Later(reply)) => Work::poll(reply, waker).ok(),
            Some(Sent::Queued(request)) => match request.poll(waker) {
                Step::Done(result) => Some(result),
                Step::Sleep(wait_ms) => {
                    poll_in_ms = wait_ms.unwrap_or(u64::MAX);
                    None
                }
            },
            None => None,
        };
        if let Some(result) = result {
            self.sent = None;
            self.may_have_run = result.as_ref().err().is_none_or(Failure::may_have_run);
            breaker.observe(&result, now_ms);
            in_flight.observe_load(&result, self.has_missed_deadline, now_ms);
            // If the caller polls after its deadline, it was stalled, and the delay says nothing about the store.
            if result.is_ok() && now_ms < self.began_ms + deadline_ms {
                breaker.measure(deadline_ms, now_ms);
            }
            match result {
                // The request was never sent. A store that reports its health shows at the deadline whether its server
                // was to blame. For any other store, only this process was.
                Err(Failure::Silence(_)) if supervisor.profile.transport.has_connections() => {}
                Err(Failure::Silence(cause)) => return Ok(in_flight.finish(Err(Failure::Busy(cause)))),
                result => return Ok(in_flight.finish(result)),
            }
        }

        let will_end = self.sent.is_some() && supervisor.profile.transport.has_connections();
        // Clearing many keys takes longer than a decision.
        match in_flight.operation {
            Operation::Clear if will_end => return Err(Step::Sleep(None)),
            Operation::Clear if self.sent.is_some() => {
                deadline_ms = deadline_ms.max(LATE_MS);
                self.ends_ms = self.began_ms + deadline_ms;
            }
            _ => {}
        }
        let is_due = now_ms >= self.ends_ms.min(self.began_ms + deadline_ms);
        #[cfg(feature = "std")]
        if is_due && supervisor.backend.executor().waits_for_caller() {
            return Err(Step::Sleep(Some(0)));
        }
        if is_due
            && let Some(Sent::Queued(request)) = &self.sent
            && let Some(failure) = request.contention()
        {
            let result = Err(failure);
            breaker.observe(&result, now_ms);
            return Ok(in_flight.finish(result));
        }
        if now_ms >= self.began_ms + deadline_ms {
            self.has_missed_deadline = true;
            if let Some(position) = &in_flight.position {
                breaker.health.load.timed_out(position, now_ms);
            }
            let lacks_evidence = supervisor.backend.executor().loses_late_replies();
            #[cfg(feature = "std")]
            let lacks_evidence = lacks_evidence || supervisor.backend.executor().is_function_idle();
            let failure = match lacks_evidence {
                true => breaker.assume_slow(deadline_ms, now_ms),
                false => breaker.timed_out(self.began_ms, deadline_ms, now_ms),
            };
            let is_late = matches!(self.sent, Some(Sent::Later(_) | Sent::Queued(_)))
                && breaker.expects_late_reply(deadline_ms, now_ms);
            let expects_reply = matches!(failure, Failure::Busy(_)) && (will_end || is_late);
            let is_closed = matches!(in_flight.mode, Mode::Waiting { .. }) && supervisor.is_closed();
            if !expects_reply || is_closed || now_ms >= self.ends_ms {
                return Ok(in_flight.finish(Err(failure)));
            }
            // The store is only busy and the caller has time left, so it waits for the same reply.
            self.began_ms = now_ms;
        } else if now_ms >= self.ends_ms {
            let failure = breaker.explain_early_end(deadline_ms, now_ms, TIMED_OUT);
            return Ok(in_flight.finish(Err(failure)));
        }
        let left_ms = self.ends_ms.min(self.began_ms + deadline_ms) - now_ms;
        Err(Step::Sleep(Some(left_ms.min(poll_in_ms))))
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        let Some(mut in_flight) = self.in_flight.take() else { return };
        let reply = match self.sent.take() {
            Some(Sent::Later(reply)) => reply,
            Some(Sent::Queued(mut request)) => {
                request.leave();
                task_of(request)
            }
            Some(Sent::Done(result)) => return in_flight.finish_late(result),
            None => return,
        };
        let supervisor = Arc::clone(&in_flight.supervisor);
        let Supervisor { backend, settings, limit, .. } = &*supervisor;
        if !in_flight.is_settled && !backend.executor().loses_late_replies() {
            in_flight.breaker.cancelled(settings.deadline_ms, limit.clock.now_ms());
        }
        in_flight.expect_late_grant();
        let task = Box::pin(async move { in_flight.finish_late(reply.await) });
        backend.executor().spawn(task, LATE_MS.max(settings.deadline_ms));
    }
}
