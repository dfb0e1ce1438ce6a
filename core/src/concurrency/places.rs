//! The interface of a concurrency limit.

use super::acquire::acquire;
use super::grants::Grants;
use super::pool::Pool;
use super::ranges::{LIMIT, WIDE_LIMIT, lease_ms_of, policy};
use super::release_queue::Releases;
use super::reservation::{release_reservation, reserve};
use super::store::Store;
use super::try_acquire::try_acquire;
use super::view::{AcquireResult, View};
use crate::decision::Decision;
use crate::driver::{Call, CallError, Operation, Query, Reply, Sleep, StoreRequest, Supervisor, Work};
use crate::key::KeyRef;
use crate::queue::timeout_ms;
use alloc::string::String;
use alloc::sync::Arc;
use core::fmt;
use core::task::Waker;
use core::time::Duration;

/// A concurrency limit in one process. The child of a fork needs a new one.
#[derive(Clone)]
pub struct Places {
    view: Arc<View>,
}

impl Places {
    /// Creates a limit over a handle that has the [`wide_policy`](super::wide_policy).
    ///
    /// # Errors
    /// The message, if the limit is out of range, or the handle has a lockout or a store that cannot release.
    pub fn new(wide: &Arc<Supervisor>, limit: u64, process_id: fn() -> u32) -> Result<Arc<Places>, String> {
        if wide.settings().lockout_ms.is_some() {
            return Err("lockout_ms does not apply to a concurrency limit; leave it out".into());
        }
        let lease_ms = lease_ms_of(wide.policies()).filter(|_| wide.profile.has_quotas).ok_or(UNSUPPORTED_STORE)?;
        let pool = Pool::new(Store::new(wide, lease_ms, process_id));
        Places::of_pool(Arc::new(pool), limit)
    }

    /// Returns the same leases under another limit.
    ///
    /// # Errors
    /// The message, if the limit is out of range.
    pub fn with_limit(&self, limit: u64) -> Result<Arc<Places>, String> {
        Places::of_pool(Arc::clone(&self.view.pool), limit)
    }

    fn of_pool(pool: Arc<Pool>, limit: u64) -> Result<Arc<Places>, String> {
        let limit = LIMIT.validate(limit)?;
        let policies = [policy(limit, pool.store.lease_ms)];
        let limiter = pool.store.wide.with_policies(&policies).map_err(|_| UNSUPPORTED_STORE)?;
        let view = Arc::new(View { pool, limit, limiter: Arc::new(limiter) });
        Ok(Arc::new(Places { view }))
    }

    #[must_use]
    pub fn limit(&self) -> u32 {
        self.view.limit
    }

    #[must_use]
    pub fn lease_ms(&self) -> u64 {
        self.view.store().lease_ms
    }

    /// Starts taking a place. A timeout of `None` has no end. Dropping the call takes nothing.
    ///
    /// The caller must start the renewal of the lease: see [`Lease::renew`](super::Lease::renew).
    pub fn acquire(&self, key: KeyRef<'_>, timeout: Option<Duration>) -> Call<AcquireResult> {
        match timeout_ms(timeout) {
            0 => try_acquire(&self.view, key, false),
            timeout_ms => acquire(&self.view, key, timeout_ms),
        }
    }

    /// Starts taking a place for a request in async middleware. It does not wait for one, but it may repeat a denied
    /// check once: the client's previous response can have overtaken the release of its place.
    pub fn acquire_for_request(&self, key: KeyRef<'_>) -> Call<AcquireResult> {
        let store = self.view.store();
        let may_repeat = store.wide.is_remote() && store.has_real_peers();
        try_acquire(&self.view, key, may_repeat)
    }

    /// Starts taking or renewing a place under an ID. It never waits for one, and the place expires after `lease_ms`.
    pub fn reserve(&self, key: KeyRef<'_>, id: &[u8]) -> Call<Result<Decision, CallError>> {
        reserve(&self.view, key, id)
    }

    /// Starts freeing the place of an ID, if it has one. The result is whether the store has confirmed that.
    pub fn release_reservation(&self, key: KeyRef<'_>, id: &[u8]) -> Call<Result<bool, CallError>> {
        release_reservation(&self.view, key, id)
    }

    /// Starts counting the leases of a key. If the store has failed or the key is blocked, it counts those of this process.
    pub fn in_flight(&self, key: KeyRef<'_>) -> Call<u32> {
        let Pool { store, ledger, .. } = &*self.view.pool;
        ledger.expire_reservations(store.now_ms());
        let own = ledger.rows.held(key);
        if store.grants == Grants::None {
            return Call::done(own);
        }
        let peek = Query::Apply(Operation::Decide { key, cost: 1, take: false });
        let peek = store.wide.ask_store(peek, store.wide.check_timeout_ms(None));
        let ledger_knows_more = store.can_outrun_renewals() || !ledger.reserved.is_empty();
        Call::running(Count { peek, own, ledger_knows_more })
    }

    /// Invalidates this process's leases, which are then not renewed, and starts clearing the store.
    pub fn clear(&self) -> Call<Result<Reply, CallError>> {
        // Otherwise the call fails, and leases that are not renewed would expire while their work goes on.
        if self.view.store().wide.profile.has_clear {
            self.view.ledger().record_clear();
        }
        self.view.store().wide.start(Operation::Clear, None)
    }

    /// Cancels the waiting calls, and makes later ones fail. Leases stay valid.
    pub fn close(&self) {
        self.view.store().wide.close();
        self.view.ledger().rows.wake_all();
    }

    /// Makes the random pauses of waiters repeatable, for a simulation.
    pub fn seed_pauses(&self, seed: u64) {
        self.view.ledger().pauses.set_seed(seed);
    }

    /// Returns whether this is the child of a fork, which must not touch the parent's leases or locks.
    #[must_use]
    pub fn is_inherited(&self) -> bool {
        self.view.store().is_inherited()
    }

    /// Returns the queue of this limit's releases, if the store's own threads send them.
    #[must_use]
    pub fn background_releases(&self) -> Option<&Arc<Releases>> {
        self.view.store().has_timers().then_some(&self.view.pool.schedule.releases)
    }
}

/// The message for a store that cannot hold leases.
pub const UNSUPPORTED_STORE: &str =
    "store can only count calls; a concurrency limit needs one of the built-in stores, not an increment function";

impl fmt::Debug for Places {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.view.limiter.fmt(f)
    }
}

struct Count {
    peek: StoreRequest,
    own: u32,
    /// Whether the ledger can have places that a working store does not count.
    ledger_knows_more: bool,
}

impl Work<u32> for Count {
    fn poll(&mut self, waker: &Waker) -> Result<u32, Sleep> {
        let peek = self.peek.poll(waker)?.ok().map(Reply::decision);
        let Some(peek) = peek.filter(Decision::is_allowed) else { return Ok(self.own) };
        // Until its next renewal, a degraded cluster can miss a lease.
        let at_least = if peek.degraded || self.ledger_knows_more { self.own } else { 0 };
        Ok(WIDE_LIMIT.saturating_sub(Reply::Decision(peek).permits()).max(at_least))
    }
}
