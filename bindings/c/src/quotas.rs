//! True costs and blocks.

use crate::clock::given_time;
use crate::decision::ratelimit_decision;
use crate::failure::guarded;
use crate::key::{key, ratelimit_key};
use crate::limiter::{live, ratelimit_limiter};
use crate::memory::{OutPtr, put_if_wanted, read};
use crate::status::ratelimit_status;

/// Takes permits even if the key then has used more than its limit. It is for a cost that is known only afterwards.
/// A bucket carries the debt on; a window forgets it when it ends.
///
/// - `cost`, `now_ms`: as for ratelimit_check.
/// - `decision`: receives an allowed decision. Nothing is taken only if the table has no room for the key
///   (RATELIMIT_SATURATED) or the limit is 0 (RATELIMIT_EXCEEDS_LIMIT).
///
/// Fails as ratelimit_check does, and with RATELIMIT_UNSUPPORTED (config.increment).
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_charge(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    cost: u64,
    now_ms: u64,
    decision: *mut ratelimit_decision,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter, a key, and memory for a decision.
        let (store, key, out) = unsafe { (live(limiter)?, self::key(key)?, OutPtr::new(decision, "decision")?) };
        out.put((&store.block(|handle| handle.start_charge(key, cost, given_time(now_ms)))?).into());
        Ok(())
    })
}

/// Corrects the estimate that a decision took: charges what is missing, or gives back what was too much. Call it once for
/// a decision. A window that has ended gets nothing back.
///
/// - `key`, `decision`, `now_ms`: as for ratelimit_refund.
/// - `cost`: the true cost, 0 to 2^32 - 1.
/// - `change`: receives how many permits were taken, or below 0 given back; may be NULL.
///
/// Fails as ratelimit_refund does, and with RATELIMIT_MALFORMED (`cost`), RATELIMIT_UNSUPPORTED (config.increment).
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_settle(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    decision: *const ratelimit_decision,
    cost: u64,
    now_ms: u64,
    change: *mut i64,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter, a key and a decision.
        let (store, key, held) = unsafe { (live(limiter)?, self::key(key)?, read(decision, "decision")?.to_core()?) };
        let permits = store.block(|handle| handle.start_settle(key, &held, cost, given_time(now_ms)))?;
        // SAFETY: the header requires NULL or memory for a number.
        unsafe { put_if_wanted(change, permits) }
        Ok(())
    })
}

/// Gives back the permits of a request that a later limit has refused. It is ratelimit_settle with a cost of 0, or
/// ratelimit_refund if the store cannot settle. A refund alone would lose what a bucket has refilled since the decision.
///
/// Arguments and failures are those of ratelimit_refund.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_undo(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    decision: *const ratelimit_decision,
    now_ms: u64,
    refunded: *mut u32,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter, a key and a decision.
        let (store, key, held) = unsafe { (live(limiter)?, self::key(key)?, read(decision, "decision")?.to_core()?) };
        let permits = store.block(|handle| handle.start_undo(key, &held, given_time(now_ms)))?;
        // SAFETY: the header requires NULL or memory for a number.
        unsafe { put_if_wanted(refunded, permits) }
        Ok(())
    })
}

/// Denies all requests of a key for a time: see ratelimit_is_blocked. Its counts stay. Of several blocks the latest end
/// holds. ratelimit_reset ends a block.
///
/// - `ms`: how long, from 1 ms to 366 days.
/// - `now_ms`: as for ratelimit_check.
/// - `decision`: receives that of a ratelimit_peek afterwards. With RATELIMIT_SATURATED the key is not blocked.
///
/// Fails as ratelimit_check does, and with RATELIMIT_MALFORMED (`ms`), RATELIMIT_UNSUPPORTED (config.increment).
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_block(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    ms: u64,
    now_ms: u64,
    decision: *mut ratelimit_decision,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter, a key, and memory for a decision.
        let (store, key, out) = unsafe { (live(limiter)?, self::key(key)?, OutPtr::new(decision, "decision")?) };
        out.put((&store.block(|handle| handle.start_block(key, ms, given_time(now_ms)))?).into());
        Ok(())
    })
}
