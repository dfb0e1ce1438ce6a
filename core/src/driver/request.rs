//! One operation on its way to the store and back: whether it is sent, how long it is waited for, and what happens to a
//! late answer.

use super::backend::{Sent, Task, Times};
use super::breaker::Health;
use super::call::{Call, Step, Work};
use super::deny_cache::{Id, Stamp};
use super::operation::{Failure, Operation, OwnedKey, Reply};
use super::supervisor::Supervisor;
use crate::decision::{DecidedBy, Decision};
use crate::key::{AsKey, KeyRef};
use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use core::task::Waker;

/// How long a try may go on after the timeout of its call.
const OVERTIME_MS: u64 = 1_000;
/// How long a late answer is waited for.
const LATE_MS: u64 = 10_000;

/// Why the store is asked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// For a caller that needs an answer by the deadline. A check counts in the stats.
    Call,
    /// The same, as a part of a call that counts its own answer.
    Part,
    /// As a try of a call that waits, which has so much of its timeout left.
    Wait { left_ms: u64 },
    /// By the limiter itself, for at most so long. The store is not skipped, and nobody answers in its place.
    Internal { left_ms: u64 },
}

/// A reply, and the failure if it is not the store's.
pub(super) struct Outcome {
    pub(super) reply: Reply,
    pub(super) failure: Option<Failure>,
}

/// An operation that a remote store was asked for.
#[derive(Clone)]
struct InFlight {
    supervisor: Arc<Supervisor>,
    operation: Operation<OwnedKey>,
    at_ms: Option<u64>,
    /// Set for a check whose refusal can be remembered.
    stamp: Option<(Id, Stamp)>,
    health: Arc<Health>,
}

/// A caller that waits for the answer of a remote store.
struct Request {
    asked: InFlight,
    purpose: Purpose,
    sent: Option<Sent>,
    /// Whether the caller was told to run its function.
    is_counting: bool,
    began_ms: u64,
    /// When the caller stops waiting, whatever the store does.
    ends_ms: u64,
    /// Whether the caller was allowed without the store. Then a late grant stays.
    has_passed: bool,
}

impl Supervisor {
    /// Begins a valid operation.
    #[inline]
    pub(super) fn request(
        self: &Arc<Self>,
        operation: Operation<KeyRef<'_>>,
        at_ms: Option<u64>,
        purpose: Purpose,
    ) -> Call<Outcome> {
        // Refusals are remembered by the limiter's time, so not if a call has its own.
        let remembers = at_ms.is_none() && !matches!(purpose, Purpose::Internal { .. });
        let at_ms = at_ms.or_else(|| self.given_time_ms());
        let outcome = match self.answer_here(operation, at_ms) {
            Some(reply) => Outcome { reply, failure: None },
            None if !self.is_remote() => self.ask_directly(operation, at_ms, purpose),
            None => match self.ask_remote(operation, at_ms, purpose, remembers) {
                Ok(call) => return call,
                Err(outcome) => outcome,
            },
        };
        Call::done(self.counted(operation, purpose, outcome))
    }

    /// Gives back a grant that no caller received. It waits for no remote store.
    pub(super) fn give_back(self: &Arc<Self>, key: KeyRef<'_>, decision: Decision, at_ms: Option<u64>) {
        let refund = Operation::Refund { key, decision };
        if decision.is_allowed() && (decision.decided_by == DecidedBy::Local || self.validate(&refund, None).is_ok()) {
            // If this fails too, the permits stay taken: the limit errs to the safe side.
            drop(self.request(refund, at_ms, Purpose::Internal { left_ms: LATE_MS }));
        }
    }

    /// Does the part of an operation that concerns this process. Returns the reply, if the store is not needed for it.
    #[inline]
    fn answer_here(&self, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>) -> Option<Reply> {
        let now_ms = || at_ms.unwrap_or_else(|| self.time_ms());
        let locally = || self.apply_locally(self.limit.used_local()?, operation, now_ms());
        let rules = self.rules();
        let if_above_limit = |cost| (cost > rules.max_cost).then(|| rules.for_new_key(operation, now_ms()))?;
        match operation {
            Operation::Decide { cost, .. } => if_above_limit(cost),
            Operation::Remaining(_) | Operation::Charge { .. } | Operation::Block { .. } => if_above_limit(1),
            Operation::Release { decision, .. } if decision.cost == 0 => Some(Reply::Count(0)),
            Operation::Refund { key, decision } | Operation::Release { key, decision } => match decision.decided_by {
                DecidedBy::Store => None,
                DecidedBy::Local => locally().inspect(|_| self.limit.queue.wake(key)).or(Some(Reply::Count(0))),
                DecidedBy::Nobody => Some(Reply::Count(0)),
            },
            Operation::Reset(_) | Operation::Clear => locally().and(None),
            // A remote store removes keys by itself.
            Operation::Sweep => self.is_remote().then_some(Reply::Count(0)),
            Operation::Len => None,
        }
    }

    /// Asks a store on this machine. One that is skipped gets one try that does not wait.
    #[inline]
    fn ask_directly(&self, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>, purpose: Purpose) -> Outcome {
        let (health, now_ms) = (&self.limit.health, || self.limit.clock.now_ms());
        let (is_troubled, whole_ms) = (health.is_troubled(), self.settings.deadline_ms);
        let is_skipped = is_troubled && health.skipped(whole_ms, now_ms()).is_some();
        let deadline_ms = if is_skipped { 0 } else { whole_ms.min(self.patience_ms(purpose)) };
        let answer = match self.backend.send(operation, Times { at_ms, deadline_ms, send_until_ms: u64::MAX }) {
            Sent::Done(Err(Failure::Silence(cause))) if !is_skipped && deadline_ms < whole_ms => {
                Err(Failure::Busy(cause))
            }
            Sent::Done(answer) => answer,
            Sent::Later(_) | Sent::ToCount(..) => unreachable!("a direct store answers at once"),
        };
        match &answer {
            Ok(_) if !is_troubled => {}
            Ok(_) | Err(Failure::Busy(_)) => health.answered(now_ms(), false),
            Err(Failure::Error(cause)) => health.failed(now_ms(), cause),
            Err(Failure::Silence(_)) => health.missed(now_ms(), deadline_ms),
        }
        self.conclude(operation, at_ms, purpose, answer, health)
    }

    /// Sends an operation, or returns its outcome if it is not sent.
    fn ask_remote(
        self: &Arc<Self>,
        operation: Operation<KeyRef<'_>>,
        at_ms: Option<u64>,
        purpose: Purpose,
        remembers: bool,
    ) -> Result<Call<Outcome>, Outcome> {
        let (now_ms, deadline_ms) = (self.limit.clock.now_ms(), self.settings.deadline_ms);
        let mut stamp = None;
        if let (Operation::Decide { key, cost, take: true }, true) = (operation, remembers) {
            let (id, limits, time_ms) = (Id::new(key), self.rules().limits, at_ms.unwrap_or(now_ms));
            let mut refusals = self.limit.deny_cache.lock();
            if let Some(refusal) = refusals.exact(&id, limits, cost, self.settings.refusal_memory_ms, time_ms) {
                return Err(Outcome { reply: Reply::Decision(refusal), failure: None });
            }
            stamp = Some((id, refusals.stamp(limits, time_ms)));
        }
        let health = self.backend.health(operation.key().copied()).unwrap_or_else(|| Arc::clone(&self.limit.health));
        let (is_own, is_internal) = (self.keeps(&health), matches!(purpose, Purpose::Internal { .. }));
        // `clear` concerns all servers of a store, and this is one of them.
        let is_for_all = !is_own && operation.key().is_none();
        if let Some(failure) = health.skipped(deadline_ms, now_ms)
            && !(is_internal || is_for_all || (is_own && health.take_probe(now_ms)))
        {
            return Err(self.conclude(operation, at_ms, purpose, Err(failure), &health));
        }
        if is_own {
            health.asked(now_ms);
        }
        let ends_ms = now_ms.saturating_add(self.patience_ms(purpose));
        let send_until_ms = if is_internal { ends_ms } else { ends_ms.min(now_ms + deadline_ms) };
        let sent = Some(self.backend.send(operation, Times { at_ms, deadline_ms, send_until_ms }));
        let asked =
            InFlight { supervisor: Arc::clone(self), operation: operation.map(OwnedKey::new), at_ms, stamp, health };
        let (is_counting, has_passed) = (false, false);
        Ok(Call::running(Request { asked, purpose, sent, is_counting, began_ms: now_ms, ends_ms, has_passed }))
    }

    /// Returns how long a caller waits at most for one answer.
    fn patience_ms(&self, purpose: Purpose) -> u64 {
        match purpose {
            Purpose::Call | Purpose::Part => self.settings.deadline_ms,
            Purpose::Wait { left_ms } => left_ms.saturating_add(OVERTIME_MS.min(self.settings.deadline_ms)),
            Purpose::Internal { left_ms } => left_ms,
        }
    }

    /// Returns whether the supervisor reports to this state, because the store has none of its own.
    fn keeps(&self, health: &Arc<Health>) -> bool {
        Arc::ptr_eq(health, &self.limit.health)
    }

    /// Returns what the caller gets.
    #[inline]
    fn conclude(
        &self,
        operation: Operation<KeyRef<'_>>,
        at_ms: Option<u64>,
        purpose: Purpose,
        answer: Result<Reply, Failure>,
        health: &Arc<Health>,
    ) -> Outcome {
        self.wake_after(operation);
        match answer {
            Ok(reply) => {
                self.report_recovery();
                Outcome { reply, failure: None }
            }
            Err(failure) => {
                let deadline_ms = self.settings.deadline_ms;
                if !self.keeps(health) && health.skipped(deadline_ms, self.limit.clock.now_ms()).is_some() {
                    self.backend.probe(operation.key().copied(), health, deadline_ms);
                }
                self.answer_without_store(operation, at_ms, purpose, failure, health)
            }
        }
    }

    /// Forgets the refusals that an operation outdates, and wakes waiters if it can give permits back.
    #[inline]
    pub(super) fn wake_after(&self, operation: Operation<KeyRef<'_>>) {
        let refusals = || self.is_remote().then(|| self.limit.deny_cache.lock());
        let forget = |key| refusals().into_iter().for_each(|mut refusals| refusals.forget(&Id::new(key)));
        match operation {
            Operation::Charge { key, .. } | Operation::Block { key, .. } => forget(key),
            Operation::Refund { key, .. } | Operation::Release { key, .. } | Operation::Reset(key) => {
                forget(key);
                self.limit.queue.wake(key);
            }
            Operation::Clear => {
                refusals().into_iter().for_each(|mut refusals| refusals.clear());
                self.limit.queue.wake_all();
            }
            Operation::Sweep => self.limit.queue.wake_for_room(),
            Operation::Decide { .. } | Operation::Remaining(_) | Operation::Len => {}
        }
    }

    #[inline]
    fn counted(&self, operation: Operation<KeyRef<'_>>, purpose: Purpose, outcome: Outcome) -> Outcome {
        if let (Operation::Decide { take: true, .. }, Purpose::Call) = (operation, purpose) {
            self.count(&outcome.reply.decision(), outcome.failure.as_ref().map(Failure::is_busy));
        }
        outcome
    }
}

impl InFlight {
    /// Notes what an answer shows about the store and the key.
    fn record(&self, answer: &Result<Reply, Failure>, is_late: bool) {
        let (limit, health) = (&self.supervisor.limit, &self.health);
        let now_ms = limit.clock.now_ms();
        match answer {
            _ if !self.supervisor.keeps(health) => {}
            Ok(_) | Err(Failure::Busy(_)) => health.answered(now_ms, true),
            Err(Failure::Error(cause)) if is_late => health.note(cause),
            Err(Failure::Error(cause)) => health.failed(now_ms, cause),
            Err(Failure::Silence(_)) => {}
        }
        if let (Ok(Reply::Decision(decision)), Some((id, sent))) = (answer, self.stamp) {
            limit.deny_cache.lock().record(id, decision, sent, self.at_ms.unwrap_or(now_ms));
        }
    }

    /// Takes an answer that has no caller any more.
    fn record_late(&self, answer: &Result<Reply, Failure>, has_passed: bool) {
        self.record(answer, true);
        let operation = self.operation.map(OwnedKey::as_key);
        self.supervisor.wake_after(operation);
        if let (Operation::Decide { key, take: true, .. }, Ok(reply), false) = (operation, answer, has_passed) {
            self.supervisor.give_back(key, reply.decision(), self.at_ms);
        }
    }

    fn finish_later(self, answer: Task<Result<Reply, Failure>>, has_passed: bool) -> Task<()> {
        Box::pin(async move { self.record_late(&answer.await, has_passed) })
    }
}

impl Request {
    /// Returns the store's answer, if it has arrived.
    fn receive(&mut self, waker: &Waker) -> Option<Result<Reply, Failure>> {
        let answer = match self.sent.as_mut()? {
            Sent::Done(answer) => answer.clone(),
            Sent::Later(answer) => Work::poll(answer, waker).ok()?,
            Sent::ToCount(..) => return None,
        };
        self.sent = None;
        self.asked.record(&answer, false);
        // A call that was not sent is explained at its deadline, like every call without an answer.
        Some(answer).filter(|answer| !matches!(answer, Err(Failure::Silence(_))))
    }

    /// Returns why there is no answer at `now_ms`, or else what to do until there is one.
    fn give_up(&mut self, now_ms: u64) -> Result<Failure, Step<Outcome>> {
        let InFlight { supervisor, operation, health, .. } = &self.asked;
        // The store ends each of its operations, so one can be waited for beyond the deadline.
        let will_end = self.sent.is_some() && !supervisor.keeps(health);
        let mut deadline_ms = supervisor.settings.deadline_ms;
        // Many keys take longer than the deadline of a decision.
        match operation {
            Operation::Clear if will_end => return Err(Step::Sleep(None)),
            Operation::Clear if self.sent.is_some() => {
                deadline_ms = deadline_ms.max(LATE_MS);
                self.ends_ms = self.began_ms + deadline_ms;
            }
            _ => {}
        }
        if now_ms >= self.began_ms + deadline_ms {
            let failure = health.explain(self.began_ms, deadline_ms, now_ms);
            if !(failure.is_busy() && will_end) || now_ms >= self.ends_ms {
                return Ok(failure);
            }
            self.began_ms = now_ms;
        } else if now_ms >= self.ends_ms {
            let busy = || Failure::Busy(health.last_error().unwrap_or_else(|| "no answer before the timeout".into()));
            return Ok(health.skipped(deadline_ms, now_ms).unwrap_or_else(busy));
        }
        Err(Step::Sleep(Some(self.ends_ms.min(self.began_ms + deadline_ms) - now_ms)))
    }
}

impl Work<Outcome> for Request {
    fn poll(&mut self, waker: &Waker) -> Result<Outcome, Step<Outcome>> {
        // The time is read first, so an answer that has arrived by then wins over the deadline.
        let now_ms = self.asked.supervisor.limit.clock.now_ms();
        if let (Some(Sent::ToCount(increments, at_ms)), Some(key)) = (&self.sent, self.asked.operation.key())
            && !core::mem::replace(&mut self.is_counting, true)
        {
            let until_ms = self.ends_ms.min(self.began_ms + self.asked.supervisor.settings.deadline_ms);
            return Err(Step::Count(increments.hit(key.as_key(), *at_ms), until_ms.saturating_sub(now_ms)));
        }
        let answer = match self.receive(waker) {
            Some(answer) => answer,
            None => Err(self.give_up(now_ms)?),
        };
        let InFlight { supervisor, operation, at_ms, health, .. } = &self.asked;
        let operation = operation.map(OwnedKey::as_key);
        let outcome = supervisor.conclude(operation, *at_ms, self.purpose, answer, health);
        self.has_passed = matches!(outcome.reply, Reply::Decision(decision) if decision.is_allowed());
        Ok(supervisor.counted(operation, self.purpose, outcome))
    }

    fn counted(&mut self, count: Result<u64, String>) {
        if let Some(Sent::ToCount(increments, at_ms)) = &self.sent {
            let decide = |count| Reply::Decision(increments.decide(count, *at_ms));
            self.sent = Some(Sent::Done(count.map(decide).map_err(Failure::Error)));
        }
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        match self.sent.take() {
            Some(Sent::Later(answer)) => {
                let Supervisor { backend, settings, .. } = &*self.asked.supervisor;
                let late = self.asked.clone().finish_later(answer, self.has_passed);
                backend.spawn(late, LATE_MS.max(settings.deadline_ms));
            }
            Some(Sent::Done(answer)) => self.asked.record_late(&answer, self.has_passed),
            Some(Sent::ToCount(..)) | None => {}
        }
    }
}
