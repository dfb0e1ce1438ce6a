//! The driver of a handle, on the test's own runtime and clock. A test can pause both, so it races no real deadline.

use ratelimit_core::driver::{Limit, Member, Operation, Reply, Settings, Supervisor};
use ratelimit_core::{AsKey, Clock, Decision, KeyRef, Policy, Stats};
use ratelimit_shared::{BackendContext, CallError, Store, now_ms};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

pub(crate) struct OnTokio(Arc<Supervisor>);

impl OnTokio {
    pub(crate) fn open(store: &dyn Store, limit: &str, settings: Settings) -> OnTokio {
        let policies = Policy::parse_stack(limit).expect("a policy");
        let backend = store.open_backend("test", &policies, BackendContext::new(store, None, true)).expect("it opens");
        let (start, start_ms) = (Instant::now(), now_ms());
        let clock = Clock::from_fn(move || start_ms + u64::try_from(start.elapsed().as_millis()).expect("it fits"));
        let limit = Limit::new("test", &policies, &*backend, settings.max_waiters, clock).expect("in range");
        OnTokio(Arc::new(Supervisor::new(limit, backend, settings)))
    }

    pub(crate) async fn check(&self, key: &str) -> Decision {
        self.check_cost(key, 1).await.expect("every store can take one permit")
    }

    pub(crate) async fn check_cost(&self, key: &str, cost: u32) -> Result<Decision, CallError> {
        self.run(Operation::Decide { key: key.as_key(), cost, take: true }).await.map(Reply::decision)
    }

    pub(crate) async fn remaining(&self, key: &str) -> Result<u32, CallError> {
        self.run(Operation::Remaining(key.as_key())).await.map(Reply::permits)
    }

    pub(crate) async fn refund(&self, key: &str, decision: &Decision) -> Result<Reply, CallError> {
        self.run(Operation::Refund { key: key.as_key(), decision: *decision }).await
    }

    pub(crate) async fn reset(&self, key: &str) -> Result<Reply, CallError> {
        self.run(Operation::Reset(key.as_key())).await
    }

    pub(crate) async fn consume(&self, key: &str, cost: u64, timeout: Option<Duration>) -> Result<Decision, CallError> {
        Member::Stored(Arc::clone(&self.0)).wait(key.as_key(), cost, timeout).passing_stalled().finish(sleep).await
    }

    pub(crate) fn stats(&self) -> Stats {
        self.0.stats()
    }

    pub(crate) fn close(&self) {
        self.0.close();
    }

    async fn run(&self, operation: Operation<KeyRef<'_>>) -> Result<Reply, CallError> {
        self.0.start(operation, None).finish(sleep).await
    }
}
