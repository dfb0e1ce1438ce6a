//! What a store has to do.

use crate::context::BackendContext;
use crate::error::OpenError;
use futures_util::TryFutureExt;
use ratelimit_core::driver::{Backend, Failure, Health, Operation, Reply, Times};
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

    /// Returns the backend of a built-in store. The limiter then calls that backend, and no other method of this trait.
    #[doc(hidden)]
    fn backend(&self, _context: &BackendContext) -> Option<Arc<dyn Backend>> {
        None
    }

    /// Starts an operation. It is called from any thread, in the context of a tokio runtime.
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
