//! Calls of a store's backend without a limiter, on the test's runtime.

use ratelimit_core::driver::{Backend, Operation, Query, Reply, Times};
use ratelimit_core::{Decision, KeyRef, Policy};
use ratelimit_shared::{Answer, BackendContext, Store, StoreError};
use std::sync::Arc;

/// The counters of one limit. A call is queued at once, whether or not its reply is polled.
pub(crate) struct Direct {
    pub(crate) backend: Arc<dyn Backend>,
    deadline_ms: u64,
}

impl Direct {
    pub(crate) fn open(store: &dyn Store, name: &str, limit: &str, deadline_ms: u64) -> Arc<Direct> {
        let backend = store.open_backend(name, &Policy::parse_stack(limit).unwrap(), BackendContext::default());
        Arc::new(Direct { backend: backend.unwrap(), deadline_ms })
    }

    pub(crate) fn apply(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Answer<Reply> {
        let reply = self.backend.send(Query::Apply(operation), times).into_task();
        Box::pin(async { reply.await.map_err(StoreError::from) })
    }

    pub(crate) fn decide(&self, key: KeyRef<'_>, at_ms: Option<u64>, cost: u32, take: bool) -> Answer<Decision> {
        self.query(Operation::Decide { key, cost, take }, at_ms, Reply::decision)
    }

    pub(crate) fn refund(&self, key: KeyRef<'_>, decision: &Decision, at_ms: Option<u64>) -> Answer<u32> {
        self.query(Operation::Refund { key, decision: *decision }, at_ms, Reply::permits)
    }

    pub(crate) fn reset(&self, key: KeyRef<'_>) -> Answer<bool> {
        self.query(Operation::Reset(key), None, |reply| reply.count() > 0)
    }

    pub(crate) fn clear(&self) -> Answer<()> {
        self.query(Operation::Clear, None, drop)
    }

    fn query<T: 'static>(
        &self,
        operation: Operation<KeyRef<'_>>,
        at_ms: Option<u64>,
        read: fn(Reply) -> T,
    ) -> Answer<T> {
        let reply = self.apply(operation, Times { at_ms, deadline_ms: self.deadline_ms, send_until_ms: u64::MAX });
        Box::pin(async move { reply.await.map(read) })
    }
}
