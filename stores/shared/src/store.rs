//! What a store has to do.

use crate::error::OpenError;
use futures_util::TryFutureExt;
use ratelimit_core::driver::{DEFAULT_DEADLINE_MS, Failure, Health, Operation, Reply, Times};
use ratelimit_core::{Decision, KeyRef, Policy};
use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

/// An answer that a store will give. It does not borrow from the call, so that a late answer can still be given back.
pub type Answer<T> = Pin<Box<dyn Future<Output = Result<T, StoreError>> + Send>>;

/// A place that several processes reach, such as a Redis server. Many limiters can use one store.
pub trait Store: fmt::Debug + Send + Sync {
    /// Returns the counts of one limiter. Processes that pass the same name and policies share them. Does no I/O.
    ///
    /// # Errors
    /// If the store does not support the policies.
    fn open(&self, name: &str, policies: &[Policy]) -> Result<Arc<dyn Counts>, OpenError>;

    /// Returns what warnings call the store, such as its address. It must not contain a password.
    fn describe(&self) -> String {
        "your own store".to_owned()
    }
}

/// The counts of one limiter in a store. Each method is one atomic step for all processes.
///
/// `now_ms` replaces the store's clock. Only tests set it.
pub trait Counts: fmt::Debug + Send + Sync {
    /// Decides a call, and takes `cost` permits if it is allowed and `take` is set.
    fn decide(&self, key: KeyRef<'_>, now_ms: Option<u64>, cost: u32, take: bool) -> Answer<Decision>;

    /// Gives back what an allowed decision took; returns the permits.
    fn refund(&self, key: KeyRef<'_>, decision: &Decision, now_ms: Option<u64>) -> Answer<u32>;

    /// Forgets a key; returns whether it was stored.
    fn reset(&self, key: KeyRef<'_>) -> Answer<bool>;

    /// Forgets every key of the limiter.
    fn clear(&self) -> Answer<()>;

    /// Returns whether the store can only count single calls. Then only `decide` with cost 1 is called, to take.
    fn only_counts(&self) -> bool {
        false
    }

    /// Starts an operation. The limiter calls only this method, from any thread in the context of a tokio runtime.
    ///
    /// A built-in store queues the operation before it returns, keeps the order of the operations on a key, and sends
    /// them whether or not the answer is polled. The limiter reads late answers too, and gives back what nobody received.
    #[doc(hidden)]
    fn apply(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Answer<Reply> {
        match operation {
            Operation::Decide { key, cost, take } => {
                Box::pin(self.decide(key, times.at_ms, cost, take).map_ok(Reply::Decision))
            }
            Operation::Remaining(key) => Box::pin(
                self.decide(key, times.at_ms, 1, false).map_ok(|peek| Reply::Count(Reply::Decision(peek).count())),
            ),
            Operation::Refund { key, decision } => {
                Box::pin(self.refund(key, &decision, times.at_ms).map_ok(|permits| Reply::Count(permits.into())))
            }
            Operation::Reset(key) => Box::pin(self.reset(key).map_ok(|was_stored| Reply::Count(was_stored.into()))),
            Operation::Clear => Box::pin(self.clear().map_ok(|()| Reply::Done)),
            Operation::Release { .. } | Operation::Charge { .. } | Operation::Block { .. } => {
                Box::pin(std::future::ready(Err(StoreError::new("the store has no charge, settle and block"))))
            }
            Operation::Sweep | Operation::Len => Box::pin(std::future::ready(Ok(Reply::Count(0)))),
        }
    }

    /// Returns the same counts under the valid policies of a view.
    #[doc(hidden)]
    fn with_policies(&self, _policies: &[Policy]) -> Option<Arc<dyn Counts>> {
        None
    }

    /// Returns whether `apply` has `Charge`, `Release` and `Block`. If not, the limiter refuses these calls.
    #[doc(hidden)]
    fn has_quotas(&self) -> bool {
        false
    }

    /// Returns whether the server that has a key knows `Release`.
    #[doc(hidden)]
    fn can_release(&self, _key: KeyRef<'_>) -> bool {
        self.has_quotas()
    }

    /// Returns the state of the server that has a key, if the store reports to it. Otherwise the limiter keeps one.
    #[doc(hidden)]
    fn health(&self, _key: Option<KeyRef<'_>>) -> Option<Arc<Health>> {
        None
    }
}

/// The counts of a built-in store, which has one function for all operations. [`Applied`] makes them [`Counts`].
#[doc(hidden)]
pub trait Apply: fmt::Debug + Send + Sync {
    /// As [`Counts::apply`].
    fn apply(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Answer<Reply>;

    /// As [`Counts::health`].
    fn health(&self, key: Option<KeyRef<'_>>) -> Arc<Health>;

    /// As [`Counts::with_policies`].
    fn with_policies(&self, _policies: &[Policy]) -> Option<Arc<dyn Apply>> {
        None
    }

    /// As [`Counts::can_release`].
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
    fn ask<T: 'static>(&self, operation: Operation<KeyRef<'_>>, at_ms: Option<u64>, read: fn(Reply) -> T) -> Answer<T> {
        Box::pin(
            self.0
                .apply(operation, Times { at_ms, deadline_ms: DEFAULT_DEADLINE_MS, send_until_ms: u64::MAX })
                .map_ok(read),
        )
    }
}

impl<A: Apply> Counts for Applied<A> {
    fn decide(&self, key: KeyRef<'_>, now_ms: Option<u64>, cost: u32, take: bool) -> Answer<Decision> {
        self.ask(Operation::Decide { key, cost, take }, now_ms, Reply::decision)
    }

    fn refund(&self, key: KeyRef<'_>, decision: &Decision, now_ms: Option<u64>) -> Answer<u32> {
        self.ask(Operation::Refund { key, decision: *decision }, now_ms, Reply::permits)
    }

    fn reset(&self, key: KeyRef<'_>) -> Answer<bool> {
        self.ask(Operation::Reset(key), None, |reply| reply.count() > 0)
    }

    fn clear(&self) -> Answer<()> {
        self.ask(Operation::Clear, None, |_| ())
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

/// Why a store gave no answer. The text goes to the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreError(pub(crate) Failure);

impl StoreError {
    /// Takes the reason, such as an error of a client library.
    pub fn new(reason: impl fmt::Display) -> StoreError {
        StoreError(Failure::Error(reason.to_string()))
    }

    /// Takes the reason why a store that works has no room or no time for a call. Then a limiter in this process
    /// decides, so the limit stays on.
    pub fn busy(reason: impl fmt::Display) -> StoreError {
        StoreError(Failure::Busy(reason.to_string()))
    }

    /// Ends a call whose deadline passed before it was sent. The limiter finds out whether the store is busy or silent.
    #[doc(hidden)]
    #[must_use]
    pub fn not_sent() -> StoreError {
        StoreError(Failure::Silence("the deadline passed before the call was sent".to_owned()))
    }
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.cause())
    }
}

impl std::error::Error for StoreError {}
