//! True costs and blocks.

use crate::clock::given_time;
use crate::decision::ratelimit_decision;
use crate::failure::{Failure, guarded};
use crate::key::{key, ratelimit_key};
use crate::limiter::{live, ratelimit_limiter};
use crate::memory::{OutPtr, put_if_wanted, read};
use crate::started::complete_or_start;
use crate::status::ratelimit_status;
use crate::waiting::{DoneCallback, ratelimit_consume_fn};
use core::ffi::c_void;
use ratelimit_any::{CallError, Handle};
use ratelimit_core::driver::{Call, Operation};
use ratelimit_core::{Decision, KeyRef};

/// Records a cost that is known only afterwards, even if it takes the key over its limit. A token bucket carries the
/// debt forward; a window forgets it when it ends.
///
/// - `cost`, `now_ms`: as for ratelimit_check.
/// - `decision`: receives an allowed decision, unless the limiter has no room for the key (RATELIMIT_SATURATED) or the
///   limit is 0 (RATELIMIT_EXCEEDS_LIMIT). In those cases nothing is recorded.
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

/// Corrects the estimated cost of a decision to the true cost, by charging or releasing the difference. Call it once
/// per decision. Nothing is released into a window that has ended.
///
/// - `key`, `decision`, `now_ms`: as for ratelimit_refund.
/// - `cost`: the true cost, 0 to 2^32 - 1.
/// - `change`: receives the adjustment, which is negative if permits were released; may be NULL.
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

/// Rolls back an allowed decision after a later limit denied the request. It settles to a cost of 0, or refunds if the
/// store cannot settle.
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

/// Refunds a decision at the current time, without blocking the thread on a server or a cluster. If that is done
/// immediately, `ticket` receives 0 and `done` is not called. Otherwise `ticket` receives a number for
/// ratelimit_consume_cancel, and `done` is called later with `context` and a copy of the decision. Cancelling prevents
/// that call, but not the refund.
///
/// Fails as ratelimit_refund and ratelimit_consume_start do. Then `done` is not called.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_refund_or_start(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    decision: *const ratelimit_decision,
    done: ratelimit_consume_fn,
    context: *mut c_void,
    ticket: *mut u64,
) -> ratelimit_status {
    let begin = |handle: &Handle, key: KeyRef<'_>, decision| handle.start(Operation::Refund { key, decision }, None);
    // SAFETY: the header requires the same.
    unsafe { correct_or_start(limiter, key, decision, DoneCallback::new(done, context), ticket, begin) }
}

/// Rolls back a decision as ratelimit_undo does, without blocking the thread on a server or a cluster.
///
/// Arguments and failures are those of ratelimit_refund_or_start.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_undo_or_start(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    decision: *const ratelimit_decision,
    done: ratelimit_consume_fn,
    context: *mut c_void,
    ticket: *mut u64,
) -> ratelimit_status {
    let begin = |handle: &Handle, key: KeyRef<'_>, decision| handle.start_undo(key, &decision, None);
    // SAFETY: the header requires the same.
    unsafe { correct_or_start(limiter, key, decision, DoneCallback::new(done, context), ticket, begin) }
}

/// Settles a decision as ratelimit_settle does, at the current time and without blocking the thread on a server or a
/// cluster. If `decision` is NULL, it charges `cost` as ratelimit_charge does, and `done` gets the charge's decision.
///
/// `done`, `context` and `ticket` are as for ratelimit_refund_or_start. Cancelling prevents the call of `done`, but not
/// the settlement or the charge.
///
/// Fails as ratelimit_settle or ratelimit_charge does, and as ratelimit_consume_start does. Then `done` is not called.
/// With config.increment, `done` gets the failure instead.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_settle_or_start(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    decision: *const ratelimit_decision,
    cost: u64,
    done: ratelimit_consume_fn,
    context: *mut c_void,
    ticket: *mut u64,
) -> ratelimit_status {
    let callback = DoneCallback::new(done, context);
    if !decision.is_null() {
        let begin = |handle: &Handle, key: KeyRef<'_>, decision| handle.start_settle(key, &decision, cost, None);
        // SAFETY: the header requires the same.
        return unsafe { correct_or_start(limiter, key, decision, callback, ticket, begin) };
    }
    guarded(|| {
        // SAFETY: the header requires a limiter, a key, and memory for a number.
        let (store, key, ticket) = unsafe { (live(limiter)?, self::key(key)?, OutPtr::new(ticket, "ticket")?) };
        let callback = callback.ok_or(Failure::Null { field: "done" })?;
        let begin = || store.handle.start_charge(key, cost, None);
        let later = move |result: Result<Decision, Failure>| callback.call(result);
        // SAFETY: the header requires a limiter.
        unsafe { complete_or_start([limiter], store.callbacks, ticket, begin, drop, later) }
    })
}

/// # Safety
/// As for [`ratelimit_refund_or_start`].
unsafe fn correct_or_start<T: Send + 'static>(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    decision: *const ratelimit_decision,
    callback: Option<DoneCallback>,
    ticket: *mut u64,
    begin: impl FnOnce(&Handle, KeyRef<'_>, Decision) -> Call<Result<T, CallError>>,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the caller promises a limiter, a key, a decision, and memory for a number.
        let (store, key, held, ticket) = unsafe {
            (live(limiter)?, self::key(key)?, read(decision, "decision")?.to_core()?, OutPtr::new(ticket, "ticket")?)
        };
        let callback = callback.ok_or(Failure::Null { field: "done" })?;
        let begin = || begin(&store.handle, key, held);
        let later = move |result: Result<T, Failure>| callback.call(result.map(|_| held));
        // SAFETY: the caller promises a limiter.
        unsafe { complete_or_start([limiter], store.callbacks, ticket, begin, drop, later) }
    })
}

/// Denies every check of a key for a time; ratelimit_is_blocked identifies such denials. The key's counters are kept.
/// If blocks overlap, the latest end applies. ratelimit_reset lifts a block.
///
/// - `ms`: how long, from 1 ms to 366 days.
/// - `now_ms`: as for ratelimit_check.
/// - `decision`: receives what ratelimit_peek would return afterwards. RATELIMIT_SATURATED means that the key is not
///   blocked.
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
