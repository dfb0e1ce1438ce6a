//! Concurrency limits.

use crate::decision::ratelimit_decision;
use crate::failure::{Failure, guarded};
use crate::key::{key, ratelimit_key};
use crate::memory::{self, Items, OutPtr, put_if_wanted};
use crate::option::{named, ratelimit_option};
use crate::status::ratelimit_status;
use crate::store::HostCallbacks;
use crate::waiting::timeout;
use crate::warning::{WarningCallback, defer_warning, receive_log, reported};
use core::ptr;
use ratelimit_any::{Concurrency, Lease, OpenError, Options};
use ratelimit_core::concurrency::{LEASE_MS, LIMIT, Range};

/// A limit on the jobs of a key that are in flight at once. It is thread-safe: create it once and share it.
#[derive(Debug)]
pub struct ratelimit_concurrency(Concurrency);

/// A place in a concurrency limit. The library renews it until you pass it to ratelimit_release.
#[derive(Debug)]
pub struct ratelimit_lease(Lease);

/// Creates a concurrency limit. Those with the same store, name and lease_ms share their places, and one without a store
/// counts in this process. It does not wait for a server or a cluster. Free it with ratelimit_concurrency_free.
///
/// It is not a lock: work is never interrupted, so a store failure or a stalled process can exceed the limit. Warnings go
/// to the callback of ratelimit_on_warning, or to stderr.
///
/// - `limit`: the places per key, 0 to 1,000.
/// - `lease_ms`: how long a crashed process keeps its places at most, 1,000 to 86,400,000. 0 selects the default, 15,000.
/// - `options`: `option_count` of name, store, deadline_ms, on_store_error, max_identities and max_waiters; may be NULL if
///   there are none.
/// - `jobs`: receives the limit.
///
/// Fails with RATELIMIT_OUT_OF_RANGE (`limit`, `lease_ms`), and as ratelimit_new does with a store or options.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_concurrency_open(
    limit: u64,
    lease_ms: u64,
    options: *const ratelimit_option,
    option_count: usize,
    jobs: *mut *mut ratelimit_concurrency,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires `option_count` options, and memory for a pointer.
        let (named, out) = unsafe {
            // The errors of `named` are about a config.
            Items::new(options, option_count, ["options", "option_count"])?;
            (named(options, option_count)?, OutPtr::new(jobs, "jobs")?)
        };
        let limit = validate(LIMIT, "limit", limit)?;
        let lease_ms = (lease_ms != 0).then(|| validate(LEASE_MS, "lease_ms", lease_ms)).transpose()?;
        let mut options = Options::new().on_warning(defer_warning);
        for (name, value) in named {
            options = options.set(name, memory::as_text(value, "option.value")?).map_err(Failure::of_option)?;
        }
        receive_log();
        out.put(create(|| options.open_concurrency(limit, lease_ms))?);
        Ok(())
    })
}

/// Creates a view that shares the leases of `jobs`, but enforces another limit, such as that of a customer's plan. It does
/// not query the store. Free it with ratelimit_concurrency_free, before or after the original.
///
/// Fails with RATELIMIT_OUT_OF_RANGE (`limit`), RATELIMIT_NULL_POINTER.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_concurrency_with_limit(
    jobs: *const ratelimit_concurrency,
    limit: u64,
    view: *mut *mut ratelimit_concurrency,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a concurrency limit, and memory for a pointer.
        let (jobs, out) = unsafe { (borrow(jobs)?, OutPtr::new(view, "view")?) };
        let limit = validate(LIMIT, "limit", limit)?;
        out.put(create(|| jobs.with_limit(limit))?);
        Ok(())
    })
}

/// Takes a place, and blocks until one is free or the timeout ends. Waiting calls are served FIFO within a process. A
/// denial is not an error: the status is RATELIMIT_OK, and the lease is NULL.
///
/// - `timeout_ms`: how long to wait at most. 0 does not wait; RATELIMIT_FOREVER waits for ever.
/// - `lease`: receives the lease, which you must pass to ratelimit_release, or NULL if the call is denied.
/// - `decision`: receives the decision; may be NULL. A full limit reports a retry time of one second.
///
/// Fails with RATELIMIT_TOO_MANY_WAITERS, RATELIMIT_NULL_POINTER, RATELIMIT_UNKNOWN_VALUE, RATELIMIT_TOO_LONG (`key`).
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_acquire(
    jobs: *const ratelimit_concurrency,
    key: *const ratelimit_key,
    timeout_ms: u64,
    lease: *mut *mut ratelimit_lease,
    decision: *mut ratelimit_decision,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a concurrency limit, a key, and memory for a pointer.
        let (jobs, key, out) = unsafe { (borrow(jobs)?, self::key(key)?, OutPtr::new(lease, "lease")?) };
        let acquired = HostCallbacks::NONE.block(|| jobs.start_acquire(key, timeout(timeout_ms)))?;
        // SAFETY: the header requires NULL or memory for a decision.
        unsafe { put_if_wanted(decision, acquired.as_ref().map_or_else(|denial| denial, Lease::decision).into()) }
        out.put(acquired.map_or(ptr::null_mut(), |lease| Box::into_raw(Box::new(ratelimit_lease(lease)))));
        Ok(())
    })
}

/// Releases a place and frees its lease, which must not be used again. Any thread may call it. NULL is allowed and does
/// nothing. It blocks for the store's reply, for at most one deadline. If Redis or PostgreSQL fails, the release is
/// repeated in the background. In another store the place may have to expire.
///
/// In the child of a fork, it only frees the child's copy of an inherited lease. The parent keeps the place.
///
/// Always returns RATELIMIT_OK.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_release(lease: *mut ratelimit_lease) -> ratelimit_status {
    guarded(|| {
        if lease.is_null() {
            return Ok(());
        }
        // SAFETY: the header requires a pointer from ratelimit_acquire that is not used again.
        let mut lease = unsafe { Box::from_raw(lease) };
        HostCallbacks::NONE.block(|| lease.0.start_release().map(Ok))
    })
}

/// Counts the places that a key holds in all processes. While the store has failed, only this process's leases count.
/// In the file store and in a cluster, a lease counts twice during its renewal.
///
/// Fails with RATELIMIT_NULL_POINTER, RATELIMIT_UNKNOWN_VALUE, RATELIMIT_TOO_LONG (`key`).
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_in_flight(
    jobs: *const ratelimit_concurrency,
    key: *const ratelimit_key,
    count: *mut u32,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a concurrency limit, a key, and memory for a number.
        let (jobs, key, out) = unsafe { (borrow(jobs)?, self::key(key)?, OutPtr::new(count, "count")?) };
        out.put(HostCallbacks::NONE.block(|| jobs.with(|places| places.in_flight(key)).map(Ok))?);
        Ok(())
    })
}

/// Frees a concurrency limit or a view. No other call may use it concurrently or afterwards. Its leases stay valid until
/// they are released. NULL is allowed and does nothing.
///
/// Always returns RATELIMIT_OK.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_concurrency_free(jobs: *mut ratelimit_concurrency) -> ratelimit_status {
    guarded(|| {
        if !jobs.is_null() {
            // SAFETY: the header requires a pointer from `create` that is not used again.
            drop(unsafe { Box::from_raw(jobs) });
        }
        Ok(())
    })
}

fn create(open: impl FnOnce() -> Result<Concurrency, OpenError>) -> Result<*mut ratelimit_concurrency, Failure> {
    match reported(WarningCallback::NONE, open) {
        Ok(jobs) => Ok(Box::into_raw(Box::new(ratelimit_concurrency(jobs)))),
        Err(error @ OpenError::Option(_)) => Err(Failure::of_option(error)),
        Err(error) => Err(error.into()),
    }
}

/// # Safety
/// A pointer that is not NULL is from [`create`], and is not freed while the result is used.
unsafe fn borrow<'a>(jobs: *const ratelimit_concurrency) -> Result<&'a Concurrency, Failure> {
    // SAFETY: guaranteed by this function's safety contract.
    unsafe { jobs.as_ref() }.map(|jobs| &jobs.0).ok_or(Failure::Null { field: "jobs" })
}

fn validate(range: Range, field: &'static str, value: u64) -> Result<u64, Failure> {
    range.validate(value).map(u64::from).map_err(|text| Failure::OutOfRange { field, text: text.into() })
}
