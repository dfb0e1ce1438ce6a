//! A call that waits for permits. The queue says when to try, and this file sends the requests.

use super::call::{Call, Step, Work};
use super::error::CallError;
use super::mode::Mode;
use super::operation::{Failure, Operation, OwnedKey, Reply};
use super::request::Outcome;
use super::settings::OnFailure;
use super::supervisor::Supervisor;
use crate::decision::{DecidedBy, Decision};
use crate::key::{AsKey, KeyRef};
use crate::limiter::{Limiter, validate_cost};
use crate::queue::{self, Caller, Line, Next, Waiting, timeout_ms};
use alloc::string::String;
use alloc::sync::Arc;
use core::task::Waker;
use core::time::Duration;

type WaitResult = Result<Decision, CallError>;

struct Wait {
    supervisor: Arc<Supervisor>,
    caller: Caller,
    /// The try or peek that is in flight.
    call: Option<Call<Outcome>>,
    is_trying: bool,
    /// Set if the store did not answer the last try.
    was_busy: Option<bool>,
    /// What was found before the first poll, unless it was to sleep.
    first: Option<Step<WaitResult>>,
}

impl Supervisor {
    /// Starts waiting until `cost` permits are taken. The call has its place in the queue when this returns.
    pub fn wait(self: &Arc<Self>, key: KeyRef<'_>, cost: u64, timeout: Option<Duration>) -> Call<WaitResult> {
        Call::or_error(|| {
            let cost = validate_cost(cost)?;
            self.validate(&Operation::Decide { key, cost, take: true }, None)?;
            let caller = Caller::new(OwnedKey::new(key), cost, timeout_ms(timeout));
            let mut wait = Wait {
                supervisor: Arc::clone(self),
                caller,
                call: None,
                is_trying: false,
                was_busy: None,
                first: None,
            };
            let first = wait.advance(Waker::noop()).map_or_else(|step| step, Step::Done);
            wait.first = Some(first).filter(|step| !matches!(step, Step::Sleep(_)));
            Ok(Call::running(wait))
        })
    }

    /// Starts one check or peek for a call over several limiters that waits, and has `left_ms` of its timeout left.
    pub fn try_once(
        self: &Arc<Self>,
        operation: Operation<KeyRef<'_>>,
        left_ms: i64,
    ) -> Call<Result<Reply, CallError>> {
        self.call(operation, None, Mode::Waiting { left_ms }, Ok)
    }

    /// Runs one try or peek for [`Waiting`], in a synchronous store.
    #[cfg(feature = "std")]
    pub fn attempt(self: &Arc<Self>, operation: Operation<KeyRef<'_>>, now_ms: u64, left_ms: Option<u64>) -> Decision {
        self.request_directly(operation, Some(now_ms), Mode::of_try(left_ms)).reply.decision()
    }

    /// Peeks without a request, or each caller of a long queue would load the store.
    fn peek_cached(&self, key: KeyRef<'_>, cost: u32, now_ms: u64) -> Outcome {
        if let Some(denial) = self.limit.deny_cache.last_denial(key, self.rules().limits, cost, now_ms) {
            return Reply::Decision(denial).into();
        }
        let (mut decision, failure) = (self.rules().plain_decision(cost, now_ms), self.limit.last_try.lock().clone());
        if failure.is_some() {
            (decision.degraded, decision.decided_by) = (true, DecidedBy::Nobody);
        }
        Outcome { reply: Reply::Decision(decision), failure }
    }

    /// Counts the last [`attempt`](Supervisor::attempt) of a call.
    pub fn count_attempt(&self, decision: &Decision) {
        self.count(decision, decision.degraded.then(|| !self.limit.health.is_troubled()));
    }
}

impl Wait {
    fn advance(&mut self, waker: &Waker) -> Result<WaitResult, Step<WaitResult>> {
        let (supervisor, cost) = (&self.supervisor, self.caller.cost);
        let (limit, max_waiters) = (&supervisor.limit, supervisor.settings.max_waiters);
        let rules = supervisor.rules();
        // A cost above the limit is rejected without a request.
        let is_remote = supervisor.is_remote() && cost <= rules.max_cost;
        let terms = (rules.limits, supervisor.settings.on_failure == OnFailure::Deny);
        loop {
            let outcome = self.call.as_mut().map(|call| call.poll(waker).answer()).transpose()?;
            self.call = None;
            let decided = outcome.map(|outcome| {
                self.was_busy = outcome.failure.as_ref().map(Failure::is_busy);
                if is_remote && self.is_trying {
                    *limit.last_try.lock() = outcome.failure;
                }
                outcome.reply.decision()
            });
            let (now_ms, is_closed) = (supervisor.time_ms(), supervisor.is_closed());
            let line = Line { queue: &limit.queue, max_waiters, is_closed, is_remote, terms };
            let take = match self.caller.next(&line, decided, now_ms, waker) {
                Next::Try => true,
                Next::Peek => false,
                // `close` may have come too early to find the waker.
                Next::Sleep(_) if supervisor.is_closed() => continue,
                Next::Sleep(wait_ms) => return Err(Step::Sleep(wait_ms)),
                Next::Done(answer) => {
                    self.leave();
                    return Ok(answer.map_err(CallError::from));
                }
            };
            let key = self.caller.key.as_key();
            self.is_trying = take;
            self.call = Some(if take || !is_remote {
                supervisor.request(
                    Operation::Decide { key, cost, take },
                    None,
                    Mode::of_try(self.caller.left_ms(now_ms)),
                )
            } else {
                Call::done(supervisor.peek_cached(key, cost, now_ms))
            });
        }
    }

    fn leave(&mut self) {
        if let Some(grant) = self.caller.take_kept_grant() {
            self.supervisor.discard(self.caller.key.as_key(), grant, None);
        }
        self.caller.leave();
    }
}

impl Work<WaitResult> for Wait {
    fn poll(&mut self, waker: &Waker) -> Result<WaitResult, Step<WaitResult>> {
        let answer = match self.first.take() {
            Some(first) => first.answer()?,
            None => self.advance(waker)?,
        };
        if let Ok(decision) = &answer {
            // A grant can come from the try of another caller.
            let is_local = decision.decided_by == DecidedBy::Local;
            self.supervisor.count(decision, self.was_busy.or(is_local.then_some(false)).filter(|_| decision.degraded));
        }
        Ok(answer)
    }

    fn counted(&mut self, count: Result<u64, String>) {
        if let Some(call) = &mut self.call {
            call.counted(count);
        }
    }
}

impl Drop for Wait {
    fn drop(&mut self) {
        if let Some(Step::Done(Ok(decision))) = self.first {
            self.supervisor.discard(self.caller.key.as_key(), decision, None);
        }
        self.leave();
    }
}

/// Starts waiting for permits of a limiter in memory, which needs no supervisor.
pub fn wait_in_memory(
    limiter: &Arc<Limiter>,
    key: KeyRef<'_>,
    cost: u64,
    timeout: Option<Duration>,
) -> Call<WaitResult> {
    Call::or_error(|| {
        let mut waiting = Waiting::new(key, cost, timeout)?;
        waiting.poll(&**limiter, Waker::noop())?;
        Ok(Call::running(MemoryWait { limiter: Arc::clone(limiter), waiting: Some(waiting) }))
    })
}

struct MemoryWait {
    limiter: Arc<Limiter>,
    /// `None` once the caller has received its result.
    waiting: Option<Waiting>,
}

impl Work<WaitResult> for MemoryWait {
    fn poll(&mut self, waker: &Waker) -> Result<WaitResult, Step<WaitResult>> {
        let answer = match self.waiting.as_mut().ok_or(Step::Sleep(None))?.poll(&*self.limiter, waker) {
            Ok(queue::Step::Sleep { wait_ms }) => return Err(Step::Sleep(wait_ms)),
            Ok(queue::Step::Done(decision)) => Ok(decision),
            Err(error) => Err(error.into()),
        };
        self.waiting = None;
        Ok(answer)
    }
}

impl Drop for MemoryWait {
    fn drop(&mut self) {
        if let Some(waiting) = self.waiting.take() {
            waiting.refund(&*self.limiter);
        }
    }
}
