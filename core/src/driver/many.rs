//! A check of many keys, in their order.

use super::call::{Call, Step, Work};
use super::error::CallError;
use super::mode::Mode;
use super::supervisor::Supervisor;
use crate::decision::Decision;
use crate::key::{AsKey, OwnedKey};
use crate::limiter::validate_cost;
use crate::operation::{Operation, Reply, validate_time};
use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;
use core::task::Waker;

type ManyResult = Result<Vec<Decision>, CallError>;

struct Many {
    supervisor: Arc<Supervisor>,
    keys: Vec<OwnedKey>,
    cost: u32,
    at_ms: Option<u64>,
    /// How many checks can be in flight: all if the store is FIFO and no lockout can come between them, else one.
    at_once: usize,
    calls: VecDeque<Call<Decision>>,
    decisions: Vec<Decision>,
}

impl Supervisor {
    /// Starts checking each key in turn. A repeated key is checked again.
    pub fn start_many<K: AsKey>(self: &Arc<Self>, keys: &[K], cost: u64, at_ms: Option<u64>) -> Call<ManyResult> {
        Call::or_error(|| {
            let cost = validate_time(at_ms).and_then(|()| validate_cost(cost))?;
            self.validate(&Operation::Decide { key: (), cost, take: true }, at_ms)?;
            let mut many = Many {
                supervisor: Arc::clone(self),
                keys: keys.iter().map(OwnedKey::new).collect(),
                cost,
                // A store on this machine decides all keys at one time.
                at_ms: at_ms.or_else(|| (!self.is_remote()).then(|| self.time_ms())),
                at_once: if self.transport.has_connections() && self.settings.lockout_ms.is_none() {
                    keys.len()
                } else {
                    1
                },
                calls: VecDeque::new(),
                decisions: Vec::with_capacity(keys.len()),
            };
            many.send();
            Ok(Call::running(many))
        })
    }
}

impl Many {
    fn send(&mut self) {
        let unsent = &self.keys[self.decisions.len() + self.calls.len()..];
        for key in unsent.iter().take(self.at_once - self.calls.len()) {
            let check = Operation::Decide { key: key.as_key(), cost: self.cost, take: true };
            self.calls.push_back(self.supervisor.call(check, self.at_ms, Mode::Immediate, Reply::decision));
        }
    }
}

impl Work<ManyResult> for Many {
    fn poll(&mut self, waker: &Waker) -> Result<ManyResult, Step<ManyResult>> {
        while let Some(call) = self.calls.front_mut() {
            self.decisions.push(call.poll(waker).answer()?);
            self.calls.pop_front();
            self.send();
        }
        Ok(Ok(mem::take(&mut self.decisions)))
    }
}

impl Drop for Many {
    fn drop(&mut self) {
        // A call that is still in flight rolls itself back.
        let unread = self.calls.drain(..).map(|call| call.into_done().ok());
        for (key, decision) in self.keys.iter().zip(self.decisions.iter().copied().map(Some).chain(unread)) {
            if let Some(decision) = decision {
                self.supervisor.discard(key.as_key(), decision, self.at_ms);
            }
        }
    }
}
