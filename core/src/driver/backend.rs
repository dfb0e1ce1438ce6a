//! What the supervisor needs of a store, and the stores that need no I/O.

use super::error::Failure;
use super::health::Health;
use super::query::Query;
use crate::key::KeyRef;
use crate::limiter::{Limiter, apply_in_memory};
use crate::operation::Reply;
use crate::policy::Policy;
use crate::queue::{Permits, Queue};
use crate::records::WrongClock;
use crate::sync::Shared;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use core::fmt;
use core::pin::Pin;

/// A boxed future. It is `Send` where there are threads.
#[cfg(feature = "std")]
pub type Task<T> = Pin<Box<dyn Future<Output = T> + Send>>;
#[cfg(not(feature = "std"))]
pub type Task<T> = Pin<Box<dyn Future<Output = T>>>;

/// What a store can do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Capabilities {
    /// It is on this machine, replies synchronously, and supports every operation.
    Direct { max_identities: u64 },
    /// It replies asynchronously, and does not know its number of keys.
    Remote,
    /// It replies asynchronously, and can only take single permits.
    OnlyCounts,
}

impl Capabilities {
    /// Returns how many keys the store can hold, if this process knows it.
    #[must_use]
    pub fn max_identities(self) -> Option<u64> {
        match self {
            Capabilities::Direct { max_identities } => Some(max_identities),
            Capabilities::Remote | Capabilities::OnlyCounts => None,
        }
    }
}

/// How requests reach a store. It tells the driver what it can rely on, and which circuit breakers it has to keep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transport {
    /// The store is in this process, and never fails.
    Memory,
    /// The store has connections of its own. It implements [`Backend::health`] and [`Backend::sleep`], keeps the
    /// operations on a key FIFO, and ends each of them at some time.
    Connections,
    /// Independent requests to so many servers. With more than one, the store implements [`Backend::shard`].
    Shards(usize),
    /// Independent requests through a client that may have several servers behind it.
    UnknownShards,
}

impl Transport {
    /// Returns whether a store that replies at once can fail. Without an operating system, only memory replies at once.
    pub(super) fn can_fail_directly(self) -> bool {
        cfg!(feature = "std") && self != Transport::Memory
    }

    /// Connections need an operating system. Without one, the compiler drops the code for them.
    pub(super) fn has_connections(self) -> bool {
        cfg!(feature = "std") && self == Transport::Connections
    }
}

/// The times of one call, in milliseconds.
#[derive(Clone, Copy, Debug)]
pub struct Times {
    /// Replaces the store's clock. Only tests set it.
    pub at_ms: Option<u64>,
    /// How long the call may take.
    pub deadline_ms: u64,
    /// A remote store does not send the call after this time. It ends the call with [`Failure::Silence`].
    pub send_until_ms: u64,
}

/// An operation that has begun.
pub enum Sent {
    Done(Result<Reply, Failure>),
    Later(Task<Result<Reply, Failure>>),
}

/// The counters of one limit in a store. Every built-in store implements this trait.
///
/// A backend executes each operation atomically and at most once. It has no deadline, retry or fallback: the driver adds
/// those.
pub trait Backend: Shared {
    fn capabilities(&self) -> Capabilities;

    fn transport(&self) -> Transport {
        Transport::Shards(1)
    }

    /// Returns how many keys of one `check_many` may be in flight on the store's connections. A healthy store decides
    /// that many in a small part of a deadline.
    fn chunk_keys(&self) -> usize {
        1_024
    }

    /// Returns what warnings call the store. It contains no password.
    fn describe(&self) -> String;

    /// Starts a request.
    fn send(&self, query: Query<KeyRef<'_>>, times: Times) -> Sent;

    /// Returns the same counters under the validated policies of a view, if the store supports views. It must be cheap.
    fn with_policies(&self, _policies: &[Policy]) -> Option<Arc<dyn Backend>> {
        None
    }

    /// Returns whether the store has `Charge`, `Release` and `Block`.
    fn has_quotas(&self) -> bool {
        self.capabilities() != Capabilities::OnlyCounts
    }

    /// Returns whether the store has [`Query::Usage`].
    fn has_usage(&self) -> bool {
        self.has_quotas()
    }

    /// Returns whether the server that has a key knows `Release`. An older one may not.
    fn can_release(&self, _key: KeyRef<'_>) -> bool {
        self.has_quotas()
    }

    /// Returns the store's time, if this process can read it.
    fn time_ms(&self) -> Option<u64> {
        None
    }

    /// Returns `max_identities` after a saturated decision, unless that had another cause.
    fn reached_cap(&self) -> Option<u64> {
        self.capabilities().max_identities()
    }

    /// Returns what replies have shown about a wrong clock since the last call, for a store that cannot warn by itself.
    fn take_wrong_clock(&self) -> Option<WrongClock> {
        None
    }

    /// Returns the store itself, if it is a limiter in this process.
    #[cfg(feature = "std")]
    fn as_limiter(&self) -> Option<&Limiter> {
        None
    }

    /// Returns the queue of the store, if it wakes waiters itself.
    fn own_queue(&self) -> Option<Arc<Queue>> {
        None
    }

    /// Returns the state that the store keeps for the server of a key.
    fn health(&self, _key: Option<KeyRef<'_>>) -> Arc<Health> {
        Arc::default()
    }

    /// Returns the index of the server that has a key.
    fn shard(&self, _key: KeyRef<'_>) -> usize {
        0
    }

    /// Returns a timer for a background task. It starts when it is first polled.
    fn sleep(&self, _ms: u64) -> Task<()> {
        Box::pin(core::future::pending())
    }

    /// Runs a task in the background and drops it after `at_most_ms`. Only a store that returns [`Sent::Later`] needs it.
    fn spawn(&self, _task: Task<()>, _at_most_ms: u64) {}

    /// Returns whether a reply is lost once its caller has left, as in an edge worker without `waitUntil`. A slow store
    /// then looks like a dead one, so a timeout counts as busy and does not open the circuit breaker.
    fn loses_late_replies(&self) -> bool {
        false
    }

    /// Returns whether the thread that polls a request has yet to run the user's function for it. The request does not
    /// time out before then, so a blocking caller always gets the function's result.
    #[cfg(feature = "std")]
    fn waits_for_caller(&self) -> bool {
        false
    }

    /// Returns the one warning that the store may have about its limit, as the end of a sentence about the store. The
    /// driver asks after each reply to a caller until it is ready, and may ask again later.
    #[cfg(feature = "std")]
    fn poll_warning(&self) -> core::task::Poll<Option<String>> {
        core::task::Poll::Ready(None)
    }
}

impl Backend for Limiter {
    fn capabilities(&self) -> Capabilities {
        Capabilities::Direct { max_identities: self.max_identities() }
    }

    fn transport(&self) -> Transport {
        Transport::Memory
    }

    fn describe(&self) -> String {
        "memory://".into()
    }

    fn send(&self, query: Query<KeyRef<'_>>, Times { at_ms, .. }: Times) -> Sent {
        Sent::Done(match query {
            Query::Apply(operation) => {
                apply_in_memory(self, operation, at_ms).map_err(|error| Failure::Error(error.message()))
            }
            Query::Usage { key, policy } => {
                Ok(Reply::Decision(self.usage_of(key, at_ms.unwrap_or_else(|| self.clock().now_ms()), policy)))
            }
        })
    }

    fn with_policies(&self, policies: &[Policy]) -> Option<Arc<dyn Backend>> {
        Some(Arc::new(Limiter::with_policies(self, policies).ok()?))
    }

    fn time_ms(&self) -> Option<u64> {
        Some(self.clock().now_ms())
    }

    #[cfg(feature = "std")]
    fn as_limiter(&self) -> Option<&Limiter> {
        Some(self)
    }

    fn own_queue(&self) -> Option<Arc<Queue>> {
        Some(Arc::clone(self.queue()))
    }
}

/// A store that could not be opened. Each operation fails.
#[derive(Clone, Debug)]
pub struct Broken {
    pub store: String,
    pub cause: String,
}

impl Backend for Broken {
    fn capabilities(&self) -> Capabilities {
        Capabilities::Remote
    }

    fn describe(&self) -> String {
        self.store.clone()
    }

    fn with_policies(&self, _: &[Policy]) -> Option<Arc<dyn Backend>> {
        Some(Arc::new(self.clone()))
    }

    fn send(&self, _: Query<KeyRef<'_>>, _: Times) -> Sent {
        Sent::Done(Err(Failure::Error(self.cause.clone())))
    }
}

impl fmt::Debug for Sent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sent")
    }
}
