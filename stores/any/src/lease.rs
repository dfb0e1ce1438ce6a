//! Leases for Rust programs, and the thread that renews them.

use crate::concurrency::Concurrency;
use crate::pending::Pending;
use ratelimit_core::driver::{Call, CallError};
use ratelimit_core::{AsKey, Decision, KeyRef, concurrency};
use ratelimit_shared::{RuntimeThread, runtime};
use std::fmt;
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::time::sleep;

/// A thread of its own, because a renewal can wait for a file's lock or run the user's warning callback.
static RENEWALS: RuntimeThread = RuntimeThread::new("ratelimit-lease", Builder::enable_time);
/// The pause between two attempts to start that thread.
const RETRY: Duration = Duration::from_millis(100);

/// A place in a [`Concurrency`] limit. Dropping it frees the place, without waiting for a remote store.
/// On Unix, a normal exit of the process waits up to one deadline for that.
///
/// The child of a fork neither renews nor releases its parent's leases.
#[derive(Debug)]
#[must_use = "dropping a lease frees its place; keep it in a variable while the job runs"]
pub struct Lease(concurrency::Lease);

impl Lease {
    /// Returns the decision that granted the lease.
    pub fn decision(&self) -> &Decision {
        self.0.decision()
    }

    /// Frees the place, and lets you wait for the store, for at most one deadline. If Redis or PostgreSQL fails, the release
    /// is repeated in the background. In another store the lease may have to expire.
    pub fn release(mut self) -> Pending<()> {
        self.start_release().into()
    }

    #[doc(hidden)]
    pub fn start_release(&mut self) -> Call<()> {
        self.0.release()
    }

    fn renewed(lease: concurrency::Lease) -> Lease {
        let Some(renewer) = lease.renew() else { return Lease(lease) };
        match RENEWALS.handle() {
            Ok(renewals) => drop(renewals.spawn(renewer.finish(sleep))),
            Err(error) => {
                lease.warn_of_missing_thread(&error);
                // Without the I/O thread either, nothing runs until the limit's next lease, which tries again for all.
                if let Ok(io) = runtime() {
                    io.spawn(start_when_possible(renewer));
                }
            }
        }
        Lease(lease)
    }
}

async fn start_when_possible(renewer: Call<()>) {
    loop {
        sleep(RETRY).await;
        if let Ok(renewals) = RENEWALS.handle() {
            renewals.spawn(renewer.finish(sleep));
            return;
        }
    }
}

/// Why a call got no [`Lease`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AcquireError {
    /// No place was free before the timeout.
    Denied(Decision),
    /// The call could not wait: the limit is closed, or too many calls wait.
    Call(CallError),
}

impl fmt::Display for AcquireError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AcquireError::Denied(denial) => {
                write!(f, "no place is free under the concurrency limit of {}", denial.limit)
            }
            AcquireError::Call(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for AcquireError {}

/// A lease or a denial, unless the call has failed.
type Acquired<L> = Result<Result<L, Decision>, CallError>;

fn renewed(acquired: Acquired<concurrency::Lease>) -> Acquired<Lease> {
    Ok(acquired?.map(Lease::renewed))
}

fn flatten(acquired: Acquired<Lease>) -> Result<Lease, AcquireError> {
    acquired.map_err(AcquireError::Call)?.map_err(AcquireError::Denied)
}

impl Concurrency {
    /// Takes a place if one is free and no call of this process waits for it.
    pub fn try_acquire(&self, key: impl AsKey) -> Pending<Result<Lease, AcquireError>> {
        self.acquire(key, Duration::ZERO)
    }

    /// Waits for a place, FIFO within this process. A timeout of `None` has no end. Dropping the call takes no place.
    ///
    /// With a store, the first waiting call of each process polls it at random intervals: up to 50 ms if the store is
    /// fast, and up to 500 ms if it is slow. Processes have equal chances, but there is no order among them.
    ///
    /// During a store failure, a call that may wait first gives the store time to recover. Otherwise one failed poll
    /// would admit a job in every process. With `on_store_error` set to `local`, the fallback keeps a place for the
    /// call meanwhile, and later calls can use the rest. The fallback decides the call at these times:
    ///
    /// - If the store has not denied the call: at its timeout or 2 seconds into the failure, whichever is first.
    /// - If the store has denied it, the jobs that filled the limit are probably still running. The call then waits
    ///   until the failure has lasted 15 seconds, or `lease_ms` if that is shorter. If its timeout comes first, it is
    ///   denied.
    pub fn acquire(
        &self,
        key: impl AsKey,
        timeout: impl Into<Option<Duration>>,
    ) -> Pending<Result<Lease, AcquireError>> {
        self.start_acquire(key.as_key(), timeout.into()).map(flatten).into()
    }

    /// Takes a place for async middleware, which may repeat a denied check once.
    #[doc(hidden)]
    pub fn acquire_for_request(&self, key: impl AsKey) -> Pending<Result<Lease, AcquireError>> {
        self.start_acquire_for_request(key.as_key()).map(flatten).into()
    }

    /// Starts taking a lease that this crate's thread renews.
    #[doc(hidden)]
    pub fn start_acquire(&self, key: KeyRef<'_>, timeout: Option<Duration>) -> Call<Acquired<Lease>> {
        self.with(|places| places.acquire(key, timeout)).map(renewed)
    }

    #[doc(hidden)]
    pub fn start_acquire_for_request(&self, key: KeyRef<'_>) -> Call<Acquired<Lease>> {
        self.with(|places| places.acquire_for_request(key)).map(renewed)
    }

    /// Counts the places that a key holds. While the store has failed, only this process's leases count. In the file store
    /// and in a cluster, a lease counts twice during its renewal.
    pub fn in_flight(&self, key: impl AsKey) -> Pending<u32> {
        self.with(|places| places.in_flight(key.as_key())).into()
    }

    /// Waits until the store works, as [`Handle::ready`](crate::Handle::ready) does.
    pub fn ready(&self, timeout: impl Into<Option<Duration>>) -> Pending<Result<(), CallError>> {
        self.handle().start_ready(timeout.into()).into()
    }

    /// Frees all places, for tests. This process's leases become invalid; those of others return at their renewal.
    pub fn clear(&self) -> Pending<Result<(), CallError>> {
        self.with(|places| places.clear()).map(|reply| reply.map(drop)).into()
    }
}
