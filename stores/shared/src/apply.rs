//! [`Counts`] for a store that has one function for all operations. A limiter on a built-in store bypasses this.

use crate::context::BackendContext;
use crate::error::OpenError;
use crate::store::{Answer, Counts, OpenedBackend, Store, StoreError};
use futures_util::TryFutureExt;
use ratelimit_core::driver::{Backend, Capabilities, DEFAULT_DEADLINE_MS, Health, Operation, Query, Reply, Times};
use ratelimit_core::{Decision, KeyRef, Policy};
use std::fmt;
use std::sync::Arc;

/// Counters with one function for all operations. [`Applied`] turns them into [`Counts`].
///
/// `apply` queues the operation before it returns, keeps the operations on a key FIFO, and sends them whether or not the
/// reply is polled.
#[doc(hidden)]
pub trait Apply: fmt::Debug + Send + Sync {
    /// Returns the backend of a built-in store, so that a user's `Store` that delegates `open` keeps all its features.
    fn backend(&self, _context: &BackendContext) -> Option<OpenedBackend> {
        None
    }

    /// See [`Counts::only_counts`].
    fn is_increment_only(&self) -> bool {
        false
    }

    /// Starts an operation. It is called from any thread, in the context of a tokio runtime.
    fn apply(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Answer<Reply>;

    /// Returns the health of the server that owns `key`.
    fn health(&self, key: Option<KeyRef<'_>>) -> Arc<Health>;

    /// Returns the same counters under the validated policies of a view, if the store supports that view. Its token
    /// buckets can have another capacity and rate: apply them as
    /// [`Records::with_policies`](ratelimit_core::Records::with_policies) does.
    fn with_policies(&self, _policies: &[Policy]) -> Option<Arc<dyn Apply>> {
        None
    }

    /// Returns whether the server that owns `key` supports `Release`.
    fn can_release(&self, _key: KeyRef<'_>) -> bool {
        true
    }
}

impl Apply for Arc<dyn Apply> {
    fn apply(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Answer<Reply> {
        (**self).apply(operation, times)
    }

    fn health(&self, key: Option<KeyRef<'_>>) -> Arc<Health> {
        (**self).health(key)
    }

    fn can_release(&self, key: KeyRef<'_>) -> bool {
        (**self).can_release(key)
    }
}

/// Adds the other methods of [`Counts`] to an [`Apply`].
#[doc(hidden)]
#[derive(Debug)]
pub struct Applied<A>(pub A);

impl<A: Apply> Applied<A> {
    fn query<T: 'static>(
        &self,
        operation: Operation<KeyRef<'_>>,
        at_ms: Option<u64>,
        read: fn(Reply) -> T,
    ) -> Answer<T> {
        let times = Times { at_ms, deadline_ms: DEFAULT_DEADLINE_MS, send_until_ms: u64::MAX };
        Box::pin(self.0.apply(operation, times).map_ok(read))
    }
}

impl<A: Apply> Counts for Applied<A> {
    fn decide(&self, key: KeyRef<'_>, now_ms: Option<u64>, cost: u32, take: bool) -> Answer<Decision> {
        self.query(Operation::Decide { key, cost, take }, now_ms, Reply::decision)
    }

    fn refund(&self, key: KeyRef<'_>, decision: &Decision, now_ms: Option<u64>) -> Answer<u32> {
        self.query(Operation::Refund { key, decision: *decision }, now_ms, Reply::permits)
    }

    fn reset(&self, key: KeyRef<'_>) -> Answer<bool> {
        self.query(Operation::Reset(key), None, |reply| reply.count() > 0)
    }

    fn clear(&self) -> Answer<()> {
        self.query(Operation::Clear, None, |_| ())
    }

    fn apply(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Answer<Reply> {
        self.0.apply(operation, times)
    }

    fn only_counts(&self) -> bool {
        self.0.is_increment_only()
    }

    fn as_apply(&self) -> Option<&dyn Apply> {
        Some(&self.0)
    }
}

/// Implements the released `Store::open` for a store that overrides `Store::open_backend`, which limiters call instead.
#[doc(hidden)]
pub fn built_in(store: impl Store + 'static, name: &str, policies: &[Policy]) -> Result<Arc<dyn Counts>, OpenError> {
    let direct = store.open_backend(name, policies, BackendContext::default())?;
    Ok(Arc::new(Applied(BuiltIn { direct, store: Box::new(store), name: name.into(), policies: policies.into() })))
}

struct BuiltIn {
    /// Serves direct calls of the methods of [`Counts`], on the caller's runtime.
    direct: Arc<dyn Backend>,
    store: Box<dyn Store>,
    name: String,
    policies: Vec<Policy>,
}

impl Apply for BuiltIn {
    fn backend(&self, context: &BackendContext) -> Option<OpenedBackend> {
        Some(self.store.open_backend(&self.name, &self.policies, context.clone()))
    }

    fn is_increment_only(&self) -> bool {
        self.direct.profile().capabilities == Capabilities::OnlyCounts
    }

    fn apply(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Answer<Reply> {
        Box::pin(self.direct.send(Query::Apply(operation), times).into_task().map_err(StoreError))
    }

    fn health(&self, key: Option<KeyRef<'_>>) -> Arc<Health> {
        self.direct.health(key)
    }
}

impl fmt::Debug for BuiltIn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BuiltIn")
    }
}
