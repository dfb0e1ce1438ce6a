//! [`Counts`] for a store that has one function for all operations. A limiter on a built-in store bypasses this.

use crate::context::BackendContext;
use crate::store::{Answer, Counts, StoreError};
use futures_util::TryFutureExt;
use ratelimit_core::driver::{Backend, DEFAULT_DEADLINE_MS, Health, Operation, Query, Reply, Sent, Times};
use ratelimit_core::{Decision, KeyRef, Policy};
use std::fmt;
use std::sync::Arc;

/// Counters with one function for all operations. [`Applied`] turns them into [`Counts`].
///
/// `apply` queues the operation before it returns, keeps the operations on a key FIFO, and sends them whether or not the
/// reply is polled.
#[doc(hidden)]
pub trait Apply: fmt::Debug + Send + Sync {
    /// Returns the backend of a built-in store, which the limiter then calls directly.
    fn backend(&self, _context: &BackendContext) -> Option<Arc<dyn Backend>> {
        None
    }

    /// Starts an operation. It is called from any thread, in the context of a tokio runtime.
    fn apply(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Answer<Reply>;

    /// Returns the health of the server that owns `key`.
    fn health(&self, key: Option<KeyRef<'_>>) -> Arc<Health>;

    /// Returns the same counters under the validated policies of a view, if the store supports views.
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
        Box::pin(
            self.0
                .apply(operation, Times { at_ms, deadline_ms: DEFAULT_DEADLINE_MS, send_until_ms: u64::MAX })
                .map_ok(read),
        )
    }
}

impl<A: Apply> Counts for Applied<A> {
    fn backend(&self, context: &BackendContext) -> Option<Arc<dyn Backend>> {
        self.0.backend(context)
    }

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

    fn health(&self, key: Option<KeyRef<'_>>) -> Option<Arc<Health>> {
        Some(self.0.health(key))
    }

    fn with_policies(&self, policies: &[Policy]) -> Option<Arc<dyn Counts>> {
        Some(Arc::new(Applied(self.0.with_policies(policies)?)))
    }

    fn has_quotas(&self) -> bool {
        true
    }

    fn can_release(&self, key: KeyRef<'_>) -> bool {
        self.0.can_release(key)
    }
}

/// Returns what `Store::open` returns for a built-in store. `create` is called again with the context of each limiter.
#[doc(hidden)]
pub fn built_in<B: Backend + 'static>(create: impl Fn(BackendContext) -> B + Send + Sync + 'static) -> Arc<dyn Counts> {
    Arc::new(Applied(BuiltIn { direct: Arc::new(create(BackendContext::new("", None))), create: Some(create) }))
}

/// Converts a backend's reply for a method of [`Counts`].
pub(crate) fn answer(sent: Sent) -> Answer<Reply> {
    match sent {
        Sent::Done(reply) => Box::pin(std::future::ready(reply.map_err(StoreError))),
        Sent::Later(reply) => Box::pin(reply.map_err(StoreError)),
    }
}

struct BuiltIn<F> {
    /// Serves direct calls of the methods of [`Counts`], on the caller's runtime.
    direct: Arc<dyn Backend>,
    /// `None` in a view.
    create: Option<F>,
}

impl<B: Backend + 'static, F: Fn(BackendContext) -> B + Send + Sync + 'static> Apply for BuiltIn<F> {
    fn backend(&self, context: &BackendContext) -> Option<Arc<dyn Backend>> {
        Some(Arc::new(self.create.as_ref()?(context.clone())))
    }

    fn apply(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Answer<Reply> {
        answer(self.direct.send(Query::Apply(operation), times))
    }

    fn health(&self, key: Option<KeyRef<'_>>) -> Arc<Health> {
        self.direct.health(key)
    }

    fn with_policies(&self, policies: &[Policy]) -> Option<Arc<dyn Apply>> {
        Some(Arc::new(Self { direct: self.direct.with_policies(policies)?, create: None }))
    }

    fn can_release(&self, key: KeyRef<'_>) -> bool {
        self.direct.can_release(key)
    }
}

impl<F> fmt::Debug for BuiltIn<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BuiltIn")
    }
}
