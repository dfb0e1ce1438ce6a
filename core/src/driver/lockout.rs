//! A check in a store that blocks its key when it is denied.

use super::call::{Call, Step, Work};
use super::operation::{Operation, OwnedKey, Reply};
use super::request::{Outcome, Purpose};
use super::supervisor::Supervisor;
use crate::decision::Decision;
use crate::key::{AsKey, KeyRef};
use alloc::sync::Arc;
use core::task::Waker;

struct Lockout {
    supervisor: Arc<Supervisor>,
    key: OwnedKey,
    for_ms: u64,
    at_ms: Option<u64>,
    /// The check, and after its denial the block.
    call: Call<Outcome>,
    denial: Option<Decision>,
}

impl Supervisor {
    /// Begins a valid operation that a caller has asked for.
    #[inline]
    pub(super) fn call(self: &Arc<Self>, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>) -> Call<Outcome> {
        let (Some(for_ms), Operation::Decide { key, take: true, .. }) = (self.settings.lockout_ms, operation) else {
            return self.request(operation, at_ms, Purpose::Call);
        };
        let (supervisor, call) = (Arc::clone(self), self.request(operation, at_ms, Purpose::Call));
        let mut lockout = Lockout { supervisor, key: OwnedKey::new(key), for_ms, at_ms, call, denial: None };
        // A store on this machine has answered when the call returns.
        lockout.poll(Waker::noop()).map_or_else(|_| Call::running(lockout), Call::done)
    }
}

impl Work<Outcome> for Lockout {
    fn poll(&mut self, waker: &Waker) -> Result<Outcome, Step<Outcome>> {
        loop {
            let outcome = self.call.poll(waker).answer()?;
            let decision = outcome.reply.decision();
            if let Some(denial) = self.denial {
                return Ok(Outcome { reply: Reply::Decision(denial.locked_out(&decision)), ..outcome });
            }
            if !decision.locks_out() {
                return Ok(outcome);
            }
            let (supervisor, block) =
                (&self.supervisor, Operation::Block { key: self.key.as_key(), for_ms: self.for_ms });
            self.denial = Some(decision);
            self.call = if outcome.failure.is_none() {
                supervisor.request(block, self.at_ms, Purpose::Part)
            } else {
                // This process has denied the call, so it also blocks the key. The store would cost a second deadline.
                supervisor.wake_after(block);
                let blocked = supervisor.decide_locally(block, self.at_ms.unwrap_or_else(|| supervisor.time_ms()));
                Call::done(Outcome { reply: blocked.map_or(outcome.reply, Reply::Decision), ..outcome })
            };
        }
    }
}
