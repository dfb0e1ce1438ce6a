//! Concurrency limits: at most so many leases of a key at once, in any store.
//!
//! A lease is a grant in a sliding window of `lease_ms`, so those of a crashed process expire. The limit is a view of one
//! wide limiter, so changing it keeps the leases.
//!
//! - `grants` is the interface to the store. Where a grant has an ID, its renewal and release can be repeated.
//! - `attempt` asks the store once, and `admission` turns the outcome into a `lease` or a denial. `try_acquire` and
//!   `acquire` are the calls over them; the second one keeps a `waiter` in a `line`.
//! - `renewal` keeps a grant from expiring, and `groups` divides that work among event loops.
//! - `release` frees a grant, and `resend` repeats that until the store confirms it.
//! - A `reservation` is a grant whose ID the user chooses.
//! - The `ledger` has this process's leases. It decides in memory, and during an `outage`.
//!
//! This module is for bindings, and no part of the released interface. It does no I/O: whatever takes time is a
//! [`Call`], or a background task of the store.

#![cfg_attr(not(feature = "std"), allow(clippy::arc_with_non_send_sync, reason = "there is one thread"))]

mod acquire;
mod admission;
mod attempt;
mod grants;
mod groups;
mod lease;
mod ledger;
mod line;
mod outage;
mod ranges;
mod release;
mod renewal;
mod resend;
mod reservation;
mod reserved;
mod time;
mod try_acquire;
mod waiter;

pub use admission::Acquired;
pub use lease::Lease;
pub use ranges::{DEFAULT_LEASE_MS, LEASE_MS, LIMIT, Range, lease_ms_of, wide_policy};
pub use resend::Releases;

use crate::decision::Decision;
use crate::driver::{Call, CallError, Operation, Query, Reply, Step, StoreRequest, Supervisor, Transport, Work};
use crate::key::KeyRef;
use alloc::string::String;
use alloc::sync::Arc;
use core::fmt;
use core::task::Waker;
use grants::Grants;
use ledger::Ledger;
use ranges::{WIDE_LIMIT, policy};
use renewal::Schedule;

/// A concurrency limit in one process. The child of a fork needs a new one.
#[derive(Clone)]
pub struct Places {
    wide: Arc<Supervisor>,
    view: Arc<Supervisor>,
    limit: u32,
    lease_ms: u64,
    grants: Grants,
    ledger: Arc<Ledger>,
    schedule: Arc<Schedule>,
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
            grants: Grants::of(wide.profile),
            ledger: wide.extension(),
            schedule: Arc::default(),
            process: process_id(),
            process_id,
        };
        places.wake_on_clock_steps(&places.ledger);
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
        self.ledger.expire_reservations(self.now_ms());
        let own = self.ledger.held(key);
        if self.grants == Grants::None {
            return Call::done(own);
        }
        let peek = Query::Apply(Operation::Decide { key, cost: 1, take: false });
        let peek = self.wide.ask_store(peek, self.wide.check_timeout_ms(None));
        Call::running(Count { peek, own, ledger_knows_more: self.ledger_knows_more() })
    }

    /// Invalidates this process's leases, which are then not renewed, and starts clearing the store.
    pub fn clear(&self) -> Call<Result<Reply, CallError>> {
        // Otherwise the call fails, and leases that are not renewed would expire while their work goes on.
        if self.wide.profile.has_clear {
            self.ledger.invalidate();
        }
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

    fn is_in_memory(&self) -> bool {
        self.wide.profile.transport == Transport::Memory
    }

    /// Returns whether the ledger can have places that a working store does not count.
    fn ledger_knows_more(&self) -> bool {
        self.can_outrun_renewals() || self.ledger.reserved.next_expiry_ms().is_some()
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
    peek: StoreRequest,
    own: u32,
    ledger_knows_more: bool,
}

impl Work<u32> for Count {
    fn poll(&mut self, waker: &Waker) -> Result<u32, Step<u32>> {
        let peek = self.peek.poll(waker)?.ok().map(Reply::decision);
        let Some(peek) = peek.filter(Decision::is_allowed) else { return Ok(self.own) };
        // Until its next renewal, a degraded cluster can miss a lease.
        let at_least = if peek.degraded || self.ledger_knows_more { self.own } else { 0 };
        Ok(WIDE_LIMIT.saturating_sub(Reply::Decision(peek).permits()).max(at_least))
    }
}
