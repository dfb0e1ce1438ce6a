//! Concurrency limits: at most so many leases of a key at once, in any store.
//!
//! A lease is a grant in a sliding window of `lease_ms`, so those of a crashed process expire. The limit is a view of one
//! wide limiter, so changing it keeps the leases. `acquire` takes a grant, `renewal` replaces it before it expires, and
//! `lease` rolls it back. The `ledger` has this process's leases, and a `line` of waiters for each key and limit.
//!
//! This module is for bindings, and no part of the released interface. It does no I/O: whatever takes time is a
//! [`Call`], or a background task of the store.

#![cfg_attr(not(feature = "std"), allow(clippy::arc_with_non_send_sync, reason = "there is one thread"))]

mod acquire;
mod lease;
mod ledger;
mod line;
mod ranges;
mod renewal;

pub use acquire::Acquired;
pub use lease::Lease;
pub use ranges::{DEFAULT_LEASE_MS, LEASE_MS, LIMIT, Range, lease_ms_of, wide_policy};

use crate::clock::Clock;
use crate::decision::Decision;
use crate::driver::{Call, CallError, Operation, Reply, Step, StoreCheck, Supervisor, Transport, Work};
use crate::key::{AsKey, KeyRef, OwnedKey};
use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use core::fmt;
use core::task::Waker;
use ledger::Ledger;
use ranges::{WIDE_LIMIT, policy};
use renewal::Schedule;

/// How often a postponed rollback looks at the circuit breaker.
const POSTPONE_MS: u64 = 100;
/// Bounds how often all of them together do, because they run on the store's I/O thread.
const MAX_POLLS_PER_MS: u64 = 10;

/// A concurrency limit in one process. The child of a fork needs a new one.
#[derive(Clone)]
pub struct Places {
    wide: Arc<Supervisor>,
    view: Arc<Supervisor>,
    limit: u32,
    lease_ms: u64,
    is_in_memory: bool,
    ledger: Arc<Ledger>,
    schedule: Arc<Schedule>,
    /// Each postponed rollback holds a reference. So does each view, which hardly changes the count.
    postponed: Arc<()>,
    process: u32,
    process_id: fn() -> u32,
}

impl Places {
    /// Creates a limit over a handle that has the [`wide_policy`].
    ///
    /// # Errors
    /// The message, if the limit is out of range, or the handle has a lockout or a store that cannot release.
    pub fn new(wide: &Arc<Supervisor>, limit: u64, process_id: fn() -> u32) -> Result<Arc<Places>, String> {
        if wide.settings().lockout_ms.is_some() {
            return Err("lockout_ms does not apply to a concurrency limit; leave it out".into());
        }
        let lease_ms = lease_ms_of(wide.policies()).filter(|_| wide.profile.has_quotas).ok_or(UNSUPPORTED_STORE)?;
        let places = Places {
            wide: Arc::clone(wide),
            view: Arc::clone(wide),
            limit: WIDE_LIMIT,
            lease_ms,
            is_in_memory: wide.profile.transport == Transport::Memory,
            ledger: wide.extension(),
            schedule: Arc::default(),
            postponed: Arc::default(),
            process: process_id(),
            process_id,
        };
        #[cfg(feature = "std")]
        places.test_clock().inspect(|clock| clock.add_sleepers(&places.ledger));
        places.with_limit(limit)
    }

    /// Returns the same leases under another limit.
    ///
    /// # Errors
    /// The message, if the limit is out of range.
    pub fn with_limit(&self, limit: u64) -> Result<Arc<Places>, String> {
        let limit = LIMIT.validate(limit)?;
        let view = self.wide.with_policies(&[policy(limit, self.lease_ms)]).map_err(|_| UNSUPPORTED_STORE)?;
        Ok(Arc::new(Places { view: Arc::new(view), limit, ..self.clone() }))
    }

    #[must_use]
    pub fn limit(&self) -> u32 {
        self.limit
    }

    #[must_use]
    pub fn lease_ms(&self) -> u64 {
        self.lease_ms
    }

    /// Starts counting the leases of a key. If the store has failed or the key is blocked, it counts those of this process.
    pub fn in_flight(&self, key: KeyRef<'_>) -> Call<u32> {
        let own = self.ledger.held(key);
        if self.needs_no_grants() {
            return Call::done(own);
        }
        let has_test_clock = self.test_clock().is_some();
        Call::running(Count { peek: self.wide.check_in_store(key, false, None), own, has_test_clock })
    }

    /// Invalidates this process's leases, which are then neither renewed nor released, and starts clearing the store.
    pub fn clear(&self) -> Call<Result<Reply, CallError>> {
        self.ledger.invalidate();
        self.wide.start(Operation::Clear, None)
    }

    /// Cancels the waiting calls, and makes later ones fail. Leases stay valid.
    pub fn close(&self) {
        self.wide.close();
        self.ledger.wake_all();
    }

    /// Makes the random pauses of waiters repeatable, for a simulation.
    pub fn seed_pauses(&self, seed: u64) {
        self.ledger.seed_pauses(seed);
    }

    /// Returns whether this is the child of a fork, which must not touch the parent's leases or locks.
    #[must_use]
    pub fn is_inherited(&self) -> bool {
        self.process != (self.process_id)()
    }

    /// In memory the ledger knows every lease. But an edge worker can abandon a request without running any cleanup, so
    /// there a lease still has to expire.
    fn needs_no_grants(&self) -> bool {
        cfg!(feature = "std") && self.is_in_memory
    }

    fn test_clock(&self) -> Option<&Clock> {
        self.wide.settings().clock.as_ref()
    }

    /// Returns the time of renewals and timeouts.
    fn now_ms(&self) -> u64 {
        self.test_clock().map_or_else(|| self.wide.steady_ms(), Clock::now_ms)
    }

    /// Returns how long to sleep for that time to advance by `wait_ms`, or `None` if the clock wakes the caller.
    fn timer_ms(&self, wait_ms: u64) -> Option<u64> {
        self.test_clock().map_or(Some(wait_ms), |clock| clock.timer_ms(wait_ms))
    }

    /// Frees a grant. Dropping the call does not cancel that.
    ///
    /// A rollback is sent only once, because a second one could free another grant of the same millisecond. So it is
    /// postponed while the store is known to be down.
    fn roll_back(&self, key: KeyRef<'_>, grant: Option<Decision>) -> Call<()> {
        let Some(grant) = grant else { return Call::done(()) };
        // A test clock is user code, which must not run on the store's threads.
        if self.test_clock().is_some() || !self.wide.awaits_probe(key) {
            return self.wide.roll_back(key, grant, None, i64::MAX).map(drop);
        }
        let (wide, key, all) = (Arc::clone(&self.wide), OwnedKey::new(key), Arc::clone(&self.postponed));
        let postponed = async move {
            while !wide.is_closed() && wide.awaits_probe(key.as_key()) {
                wide.backend().executor().sleep(POSTPONE_MS + Arc::strong_count(&all) as u64 / MAX_POLLS_PER_MS).await;
            }
            drop(wide.roll_back(key.as_key(), grant, None, i64::MAX));
        };
        self.wide.backend().executor().spawn(Box::pin(postponed), self.lease_ms);
        Call::done(())
    }
}

/// The message for a store that cannot hold leases.
pub const UNSUPPORTED_STORE: &str = "store can only count calls; a concurrency limit needs one of the built-in stores";

impl fmt::Debug for Places {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.view.fmt(f)
    }
}

struct Count {
    peek: StoreCheck,
    own: u32,
    has_test_clock: bool,
}

impl Work<u32> for Count {
    fn poll(&mut self, waker: &Waker) -> Result<u32, Step<u32>> {
        let Some(peek) = self.peek.poll(waker).answer()?.ok().filter(Decision::is_allowed) else { return Ok(self.own) };
        // Until its next renewal, a degraded cluster can miss a lease, and a test clock can have jumped past its end.
        let at_least = if peek.degraded || self.has_test_clock { self.own } else { 0 };
        Ok(WIDE_LIMIT.saturating_sub(Reply::Decision(peek).permits()).max(at_least))
    }
}

/// Returns the shorter of two sleeps, where `None` has no end.
fn sooner(one_ms: Option<u64>, other_ms: Option<u64>) -> Option<u64> {
    one_ms.into_iter().chain(other_ms).min()
}
