//! Statistics and maintenance.

use crate::clock::RATELIMIT_NOW;
use crate::failure::guarded;
use crate::key::{key, ratelimit_key};
use crate::limiter::{live, ratelimit_limiter};
use crate::memory::{self, OutPtr};
use crate::status::ratelimit_status;
use crate::waiting::timeout;
use ratelimit_core::driver::Operation;

/// How many decisions of each kind a limiter has made. Peeks are not counted.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ratelimit_stats_t {
    /// Checks that took their permits.
    pub allowed: u64,
    /// Checks that a policy denied.
    pub denied: u64,
    /// Checks of a new key that were denied because the limiter was full.
    pub saturated: u64,
    /// Checks whose cost was above the limit.
    pub exceeds_limit: u64,
}

/// Forgets a key. Its next request starts with the full limit.
///
/// - `had_row`: receives whether the key was stored; may be NULL.
///
/// Fails with RATELIMIT_NULL_POINTER, RATELIMIT_UNKNOWN_VALUE, RATELIMIT_TOO_LONG (`key`), RATELIMIT_FREED,
/// RATELIMIT_NOT_A_LIMITER.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_reset(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    had_row: *mut bool,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter and a key.
        let (limiter, key) = unsafe { (live(limiter)?, self::key(key)?) };
        let had = limiter.run(Operation::Reset(key), RATELIMIT_NOW)?.count() > 0;
        // SAFETY: the header requires NULL or memory for a bool.
        unsafe { memory::put_if_wanted(had_row, had) }
        Ok(())
    })
}

/// Removes all idle keys, whose limits are full again. Calling it is optional: checks sweep incrementally.
///
/// - `now_ms`: as for ratelimit_check. Later calls never use an earlier time.
/// - `removed`: receives how many keys were removed; may be NULL.
///
/// Fails with RATELIMIT_OUT_OF_RANGE (`now_ms`), RATELIMIT_NULL_POINTER, RATELIMIT_FREED, RATELIMIT_NOT_A_LIMITER.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_sweep(
    limiter: *mut ratelimit_limiter,
    now_ms: u64,
    removed: *mut u64,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter.
        let limiter = unsafe { live(limiter) }?;
        let rows = limiter.run(Operation::Sweep, now_ms)?.count();
        // SAFETY: the header requires NULL or memory for a number.
        unsafe { memory::put_if_wanted(removed, rows) }
        Ok(())
    })
}

/// Returns the number of stored keys, at most config.max_identities. With a file store, that includes the keys of all
/// processes. A sweep in progress is completed first, which can take a while with many keys.
///
/// - `len`: receives the number.
///
/// Fails with RATELIMIT_NULL_POINTER, RATELIMIT_FREED, RATELIMIT_NOT_A_LIMITER, RATELIMIT_UNSUPPORTED (a limiter with
/// a server, a cluster or config.increment).
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_len(limiter: *const ratelimit_limiter, len: *mut u64) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter and memory for a number.
        let (limiter, out) = unsafe { (live(limiter)?, OutPtr::new(len, "len")?) };
        out.put(limiter.run(Operation::Len, RATELIMIT_NOW)?.count());
        Ok(())
    })
}

/// Finds out whether the limiter's store has a cap on its keys, as memory, a file store and a cluster do. Middleware
/// uses it to decide whether an idle key is worth a reset. It does not query the store.
///
/// - `has_cap`: receives the result.
///
/// Fails with RATELIMIT_NULL_POINTER, RATELIMIT_FREED, RATELIMIT_NOT_A_LIMITER.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_caps_keys(
    limiter: *const ratelimit_limiter,
    has_cap: *mut bool,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter and memory for a bool.
        let (limiter, out) = unsafe { (live(limiter)?, OutPtr::new(has_cap, "has_cap")?) };
        out.put(limiter.handle.caps_keys());
        Ok(())
    })
}

/// Returns how many decisions of each kind the limiter has made in this process.
///
/// - `stats`: receives the counts.
///
/// Fails with RATELIMIT_NULL_POINTER, RATELIMIT_FREED, RATELIMIT_NOT_A_LIMITER.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_stats(
    limiter: *const ratelimit_limiter,
    stats: *mut ratelimit_stats_t,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter and memory for the counts.
        let (limiter, out) = unsafe { (live(limiter)?, OutPtr::new(stats, "stats")?) };
        let stats = limiter.handle.stats();
        out.put(ratelimit_stats_t {
            allowed: stats.allowed,
            denied: stats.denied,
            saturated: stats.saturated,
            exceeds_limit: stats.exceeds_limit,
        });
        Ok(())
    })
}

/// Returns how many decisions the limiter has made without its store. ratelimit_stats counts them too.
///
/// - `busy`: receives the number made while the store or this process was overloaded.
/// - `failed`: receives the number made while the store had failed.
///
/// Fails with RATELIMIT_NULL_POINTER, RATELIMIT_FREED, RATELIMIT_NOT_A_LIMITER.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_degraded_stats(
    limiter: *const ratelimit_limiter,
    busy: *mut u64,
    failed: *mut u64,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter and memory for two numbers.
        let (limiter, busy, failed) =
            unsafe { (live(limiter)?, OutPtr::new(busy, "busy")?, OutPtr::new(failed, "failed")?) };
        let stats = limiter.handle.stats();
        busy.put(stats.busy);
        failed.put(stats.failed);
        Ok(())
    })
}

/// Blocks until a write to the store succeeds. Use it at startup and in health checks. It takes no permits of your
/// keys.
///
/// - `timeout_ms`: how long to try at most, or RATELIMIT_FOREVER. 0 tries once, for config.deadline_ms.
///
/// Fails with RATELIMIT_NOT_READY, whose message names the store and the cause, and with RATELIMIT_NULL_POINTER,
/// RATELIMIT_FREED, RATELIMIT_NOT_A_LIMITER.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_ready(limiter: *mut ratelimit_limiter, timeout_ms: u64) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter.
        unsafe { live(limiter) }?.block(|handle| handle.start_ready(timeout(timeout_ms)))
    })
}

/// Forgets all keys, and the times of earlier calls. The statistics are kept.
///
/// Fails with RATELIMIT_NULL_POINTER, RATELIMIT_FREED, RATELIMIT_NOT_A_LIMITER.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_clear(limiter: *mut ratelimit_limiter) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter.
        unsafe { live(limiter) }?.run(Operation::Clear, RATELIMIT_NOW).map(drop)
    })
}
