//! The counts of one limiter.

use crate::attempts::lifetime_ms;
use crate::call::Call;
use crate::clear::clear;
use crate::key;
use crate::link::Link;
use crate::script::{Question, Script, Verb};
use futures_util::{FutureExt, TryFutureExt};
use ratelimit_core::driver::{Health, Operation, OwnedKey, Reply};
use ratelimit_core::{AsKey, Decision, KeyRef, Kind, Policy, Records};
use ratelimit_shared::{Answer, Apply, OpenError, StoreError, Times, now_ms};
use std::fmt;
use std::future::ready;
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

#[derive(Clone)]
pub(crate) struct RedisCounts {
    link: Arc<Link>,
    script: Arc<Script>,
}

impl RedisCounts {
    pub(crate) fn new(link: Arc<Link>, name: &str, policies: &[Policy]) -> Result<RedisCounts, OpenError> {
        Records::new(policies)?;
        Ok(RedisCounts { link, script: Arc::new(Script::new(&key::prefix(name, policies), policies)) })
    }

    fn start(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Answer<Reply> {
        match operation {
            Operation::Decide { key, cost, take } => {
                self.decide(key, if take { Verb::Take } else { Verb::Peek }, cost, times)
            }
            Operation::Remaining(key) => {
                self.decide(key, Verb::Peek, 1, times).map_ok(|peek| Reply::Count(peek.count())).boxed()
            }
            Operation::Refund { key, decision }
                if decision.is_allowed() && decision.cost > 0 && self.exceeded(decision.cost).is_none() =>
            {
                self.ask(key, Verb::Refund { taken_ms: decision.at_ms }, decision.cost, times)
            }
            Operation::Reset(key) => self.ask(key, Verb::Reset, 0, times),
            Operation::Clear => self.clear(times.deadline_ms),
            Operation::Refund { .. } | Operation::Sweep | Operation::Len => ready(Ok(Reply::Count(0))).boxed(),
        }
    }

    /// Returns the first policy that can never allow the cost.
    fn exceeded(&self, cost: u32) -> Option<usize> {
        self.script.limits.iter().position(|limit| cost > *limit)
    }

    fn decide(&self, key: KeyRef<'_>, verb: Verb, cost: u32, times: Times) -> Answer<Reply> {
        let Some(policy) = self.exceeded(cost) else { return self.ask(key, verb, cost, times) };
        let mut decision = Decision::default();
        (decision.kind, decision.cost) = (Kind::ExceedsLimit, cost);
        (decision.policy, decision.limit) = (u8::try_from(policy).unwrap_or(u8::MAX), self.script.limits[policy]);
        decision.at_ms = times.at_ms.unwrap_or_else(now_ms);
        ready(Ok(Reply::Decision(decision))).boxed()
    }

    fn ask(&self, key: KeyRef<'_>, verb: Verb, cost: u32, times: Times) -> Answer<Reply> {
        let (reply, replied) = oneshot::channel();
        self.link.send(Call {
            script: self.script.clone(),
            key: key::name(&self.script.prefix, key).into(),
            question: Question { verb, cost, now_ms: times.at_ms },
            deadline_ms: times.deadline_ms,
            send_until_ms: times.send_until_ms.min(now_ms().saturating_add(lifetime_ms(times.deadline_ms))),
            returns: 0,
            redirect: None,
            reply,
        });
        replied.unwrap_or_else(|_| Err(StoreError::new("the runtime was shut down"))).boxed()
    }

    /// It goes on without its caller, because half of it would be of no use.
    fn clear(&self, deadline_ms: u64) -> Answer<Reply> {
        let pattern = format!("{}*", self.script.prefix);
        let task = tokio::spawn(clear(self.link.address.clone(), self.link.informants(), pattern, deadline_ms));
        async { task.await?.map(|()| Reply::Done) }.map_err(StoreError::new).boxed()
    }
}

impl Apply for RedisCounts {
    fn apply(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Answer<Reply> {
        if Handle::try_current().is_err() {
            // As in `runtime.block_on(counts.reset(key))`.
            let (counts, operation) = (self.clone(), operation.map(|key| OwnedKey::new(*key)));
            return async move { counts.start(operation.map(AsKey::as_key), times).await }.boxed();
        }
        self.start(operation, times)
    }

    fn health(&self, key: Option<KeyRef<'_>>) -> Arc<Health> {
        self.link.health(|| key.map_or(0, |key| key::slot(&key::name(&self.script.prefix, key))))
    }
}

impl fmt::Debug for RedisCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RedisCounts").field("prefix", &self.script.prefix).finish_non_exhaustive()
    }
}
