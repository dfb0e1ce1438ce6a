//! A query of a key's usage: one request for each policy, all sent together.
//!
//! Only the store knows the numbers, so the deny cache, the circuit breaker and the fallback take no part.

use super::backend::{Sent, Times};
use super::call::{Call, Step, Work};
use super::error::CallError;
use super::request::LATE_MS;
use super::supervisor::Supervisor;
use crate::decimal::Decimal;
use crate::key::KeyRef;
use crate::operation::validate_time;
use crate::usage::Usage;
use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;
use core::task::Waker;

type UsageResult = Result<Vec<Usage>, CallError>;

struct UsageQuery {
    supervisor: Arc<Supervisor>,
    /// The requests without a reply, in the order of the policies.
    sent: Vec<Sent>,
    usage: Vec<Usage>,
    ends_ms: u64,
}

impl Supervisor {
    /// Starts reading a key's usage of each policy. `at_ms` replaces the store's clock.
    ///
    /// A store that is busy or has failed gives [`CallError::NotReady`].
    pub fn start_usage(self: &Arc<Self>, key: KeyRef<'_>, at_ms: Option<u64>) -> Call<UsageResult> {
        Call::or_error(|| {
            validate_time(at_ms)?;
            let deadline_ms = self.settings.deadline_ms;
            let ends_ms = self.limit.clock.now_ms() + deadline_ms;
            let times = Times { at_ms: at_ms.or_else(|| self.given_time_ms()), deadline_ms, send_until_ms: ends_ms };
            let mut query = UsageQuery { supervisor: Arc::clone(self), sent: Vec::new(), usage: Vec::new(), ends_ms };
            for (policy, _) in (0..).zip(self.policies()) {
                let unsupported = CallError::Unsupported("usage needs one of the built-in stores");
                let sent = self.backend.send_usage(key, policy, times).ok_or(unsupported)?;
                // A file store has then waited for the whole deadline.
                if let Sent::Done(Err(failure)) = &sent {
                    return Err(self.unknown_usage(failure.cause()));
                }
                query.sent.push(sent);
            }
            Ok(Call::running(query))
        })
    }

    fn unknown_usage(&self, cause: &str) -> CallError {
        CallError::NotReady(self.message(&["is not ready: ", cause].concat()))
    }
}

impl Work<UsageResult> for UsageQuery {
    fn poll(&mut self, waker: &Waker) -> Result<UsageResult, Step<UsageResult>> {
        let supervisor = &self.supervisor;
        // The time is read first, so a reply that has arrived by then wins over the deadline.
        let left_ms = self.ends_ms.saturating_sub(supervisor.limit.clock.now_ms());
        while let Some(sent) = self.sent.first_mut() {
            let result = match sent {
                Sent::Done(result) => Some(result.clone()),
                Sent::Later(reply) => Work::poll(reply, waker).ok(),
            };
            let Some(result) = result else {
                if left_ms > 0 {
                    return Err(Step::Sleep(Some(left_ms)));
                }
                let cause =
                    ["no answer within ", Decimal::of(supervisor.settings.deadline_ms).as_str(), " ms"].concat();
                return Ok(Err(supervisor.unknown_usage(&cause)));
            };
            self.sent.remove(0);
            match result {
                Ok(reply) if reply.decision().degraded => {
                    return Ok(Err(
                        supervisor.unknown_usage("it has lost a process, so its counters may be incomplete")
                    ));
                }
                Ok(reply) => self.usage.push(Usage::from_reply(&reply.decision())),
                Err(failure) => return Ok(Err(supervisor.unknown_usage(failure.cause()))),
            }
        }
        Ok(Ok(mem::take(&mut self.usage)))
    }
}

impl Drop for UsageQuery {
    /// Lets a background task read the outstanding replies, as stores expect of every request.
    fn drop(&mut self) {
        for sent in self.sent.drain(..) {
            if let Sent::Later(reply) = sent {
                self.supervisor.backend.spawn(Box::pin(async move { drop(reply.await) }), LATE_MS);
            }
        }
    }
}
