//! A test whether the store works: it takes a permit of a key of its own, and forgets that key again.

use super::backend::Capabilities;
use super::call::{Call, Step, Work};
use super::error::{CallError, Failure};
use super::fallback::PAUSE_MS;
use super::mode::Mode;
use super::names::hex;
use super::request::Outcome;
use super::supervisor::Supervisor;
use crate::hash::Seed;
use crate::key::{AsKey, KeyRef};
use crate::operation::{Operation, Reply};
use crate::queue::timeout_ms;
use alloc::string::String;
use alloc::sync::Arc;
use core::task::Waker;
use core::time::Duration;

type ReadyResult = Result<(), CallError>;

struct Ready {
    supervisor: Arc<Supervisor>,
    key: String,
    has_taken: bool,
    call: Option<Call<Outcome>>,
    failure: Option<Failure>,
    try_at_ms: u64,
    ends_ms: u64,
}

impl Supervisor {
    /// Starts a validated operation without fallback: a store failure is returned as an error.
    pub fn start_strict(self: &Arc<Self>, operation: Operation<KeyRef<'_>>) -> Call<Result<Reply, CallError>> {
        let call =
            self.request(operation, None, Mode::Strict { timeout_ms: self.settings.deadline_ms, fails_fast: false });
        call.map(|outcome| match outcome.failure {
            Some(failure) => Err(CallError::NotReady(["the store cannot be used: ", failure.cause()].concat())),
            None => Ok(outcome.reply),
        })
    }

    /// Starts waiting until a write has succeeded. With a timeout of 0 it tries once, until the deadline.
    pub fn start_ready(self: &Arc<Self>, timeout: Option<Duration>) -> Call<ReadyResult> {
        let now_ms = self.limit.clock.now_ms();
        // A denial writes nothing, so each test has its own key. But a function counts all calls, and forgets no key.
        let number =
            if self.capabilities() == Capabilities::OnlyCounts { 0 } else { Seed::default().hash(&[now_ms, 0]) };
        let digits = hex(&number.to_be_bytes());
        let zeros = (number | 1).leading_zeros() as usize / 4;
        Call::running(Ready {
            supervisor: Arc::clone(self),
            key: ["ratelimit-ready-", &digits[zeros..]].concat(),
            has_taken: false,
            call: None,
            failure: None,
            try_at_ms: now_ms,
            ends_ms: now_ms.saturating_add(timeout_ms(timeout)),
        })
    }
}

impl Work<ReadyResult> for Ready {
    fn poll(&mut self, waker: &Waker) -> Result<ReadyResult, Step<ReadyResult>> {
        let (supervisor, key) = (&self.supervisor, self.key.as_key());
        loop {
            let now_ms = supervisor.limit.clock.now_ms();
            if let (Some(failure), None, true) = (&self.failure, &self.call, now_ms >= self.ends_ms) {
                return Ok(Err(supervisor.not_ready(failure.cause())));
            }
            if now_ms < self.try_at_ms {
                return Err(Step::Sleep(Some(self.try_at_ms.min(self.ends_ms) - now_ms)));
            }
            let operation =
                if self.has_taken { Operation::Reset(key) } else { Operation::Decide { key, cost: 1, take: true } };
            let left_ms = if now_ms < self.ends_ms { self.ends_ms - now_ms } else { supervisor.settings.deadline_ms };
            let mode = Mode::Strict { timeout_ms: left_ms, fails_fast: false };
            let call = self.call.get_or_insert_with(|| supervisor.request(operation, None, mode));
            let failure = call.poll(waker).answer()?.failure;
            self.call = None;
            match failure {
                None if self.has_taken || supervisor.capabilities() == Capabilities::OnlyCounts => return Ok(Ok(())),
                None => (self.has_taken, self.failure) = (true, None),
                Some(failure) => {
                    // The timeout can cut the last try short. An earlier cause is then more informative.
                    self.failure = self.failure.take().filter(|_| now_ms >= self.ends_ms).or(Some(failure));
                    self.try_at_ms = now_ms + PAUSE_MS;
                }
            }
        }
    }
}
