//! Wait for permits.

use crate::decision::ratelimit_decision;
use crate::failure::{Failure, guarded, guarded_check, report};
use crate::key::{key, ratelimit_key};
use crate::limiter::{live, pending_waits, ratelimit_limiter};
use crate::memory::{OutPtr, put_if_wanted};
use crate::started;
use crate::status::ratelimit_status;
use crate::warning::reported;
use core::ffi::c_void;
use core::ptr;
use ratelimit_any::{CallError, Handle, uncancellable_if};
use ratelimit_core::driver::Call;
use ratelimit_core::{Decision, Field, KeyRef};
use std::time::Duration;

/// Pass as timeout_ms to wait without a timeout.
pub const RATELIMIT_FOREVER: u64 = u64::MAX;

/// The completion callback of an asynchronous call such as ratelimit_consume_start. It receives a ratelimit_status, and
/// the decision if that is RATELIMIT_OK, or else NULL. The decision is valid until the callback returns. `context` is
/// the one that was passed with the call.
///
/// It runs once, on a library thread that runs only these callbacks, in order of completion. After an error,
/// ratelimit_last_error_message works on that thread. It may call any function, even a blocking one, and may free its
/// own limiter. Later callbacks are delayed until it returns, so it must not wait for one of them. It must return
/// normally: no exception, longjmp or thread exit.
pub type ratelimit_consume_fn =
    Option<unsafe extern "C" fn(context: *mut c_void, status: i32, decision: *const ratelimit_decision)>;

/// Blocks until `cost` permits are available, and takes them. Calls for the same key are served FIFO, and hold no
/// permits while they wait.
///
/// After a timeout, the status is RATELIMIT_OK and the decision is the last denial, for which ratelimit_is_timed_out is
/// true. The call returns immediately if the wait would exceed the timeout, or if the cost is above the limit
/// (RATELIMIT_EXCEEDS_LIMIT).
///
/// - `cost`: permits, 1 to 2^32 - 1.
/// - `timeout_ms`: how long to wait at most. 0 does not wait; RATELIMIT_FOREVER waits for ever.
/// - `decision`: receives the decision.
///
/// Fails as ratelimit_check does, and with RATELIMIT_CLOSED and RATELIMIT_TOO_MANY_WAITERS.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_consume(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    cost: u64,
    timeout_ms: u64,
    decision: *mut ratelimit_decision,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter, a key, and memory for a decision.
        let (limiter, key, out) = unsafe { (live(limiter)?, self::key(key)?, OutPtr::new(decision, "decision")?) };
        out.put((&limiter.block(|handle| handle.wait(key, cost, timeout(timeout_ms)))?).into());
        Ok(())
    })
}

/// Waits for `cost` permits asynchronously, for at most `timeout_ms`. It returns once the call has joined the key's
/// FIFO queue, and `done` receives the result. A wait never starts a lockout, even with a timeout of 0;
/// ratelimit_check_or_start does.
///
/// - `done`: is called once, unless the wait is cancelled. It can be called before this function returns.
/// - `context`: is passed to `done`.
/// - `ticket`: receives a number for ratelimit_consume_cancel, before `done` is called; may be NULL.
///
/// Fails with RATELIMIT_OUT_OF_RANGE (`cost`), RATELIMIT_NULL_POINTER, RATELIMIT_UNKNOWN_VALUE, RATELIMIT_TOO_LONG
/// (`key`), RATELIMIT_FREED, RATELIMIT_NOT_A_LIMITER, RATELIMIT_NOT_READY (no thread can be started). Then `done` is
/// not called.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_consume_start(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    cost: u64,
    timeout_ms: u64,
    done: ratelimit_consume_fn,
    context: *mut c_void,
    ticket: *mut u64,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter and a key.
        let (store, pending_waits, key) = unsafe { (live(limiter)?, pending_waits(limiter)?, self::key(key)?) };
        let callback = DoneCallback::new(done, context).ok_or(Failure::Null { field: "done" })?;
        let cost = Field::Cost.judge(cost)?;
        // SAFETY: the header requires NULL or memory for a number.
        let ticket = unsafe { OutPtr::new(ticket, "ticket") }.ok();
        let call = reported(store.callbacks.on_warning, || store.handle.wait(key, cost, timeout(timeout_ms)));
        started::start(vec![pending_waits], store.callbacks, ticket, call, |result| callback.call(result))
    })
}

/// Waits for `cost` permits without blocking the thread. If the result is known immediately, it is returned and `done`
/// is not called, so an available permit in memory or in a file store needs no other thread. Otherwise `done` is called
/// later with `context`.
///
/// - `decision`: receives the decision if it is known immediately.
/// - `ticket`: receives 0 in that case, and else a number for ratelimit_consume_cancel.
///
/// Fails as ratelimit_consume and ratelimit_consume_start do. Then `done` is not called.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_consume_or_start(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    cost: u64,
    timeout_ms: u64,
    done: ratelimit_consume_fn,
    context: *mut c_void,
    decision: *mut ratelimit_decision,
    ticket: *mut u64,
) -> ratelimit_status {
    let begin = |handle: &Handle, key: KeyRef<'_>| handle.wait(key, cost, timeout(timeout_ms));
    // SAFETY: the header requires the same.
    unsafe { decide_or_start(limiter, key, cost, DoneCallback::new(done, context), decision, ticket, begin) }
}

/// Checks a request at the current time, without blocking the thread on a server or a cluster. If the decision is known
/// immediately, `decision` receives it, `ticket` receives 0, and `done` is not called. Otherwise `ticket` receives a
/// number for ratelimit_consume_cancel, and `done` is called later with `context`.
///
/// Fails as ratelimit_check and ratelimit_consume_start do. Then `done` is not called.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_check_or_start(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    cost: u64,
    done: ratelimit_consume_fn,
    context: *mut c_void,
    decision: *mut ratelimit_decision,
    ticket: *mut u64,
) -> ratelimit_status {
    let begin = |handle: &Handle, key: KeyRef<'_>| handle.decide(key, cost, true, None);
    // SAFETY: the header requires the same.
    unsafe { decide_or_start(limiter, key, cost, DoneCallback::new(done, context), decision, ticket, begin) }
}

/// # Safety
/// As for [`ratelimit_consume_or_start`].
unsafe fn decide_or_start(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    cost: u64,
    callback: Option<DoneCallback>,
    decision: *mut ratelimit_decision,
    ticket: *mut u64,
    begin: impl FnOnce(&Handle, KeyRef<'_>) -> Call<Result<Decision, CallError>>,
) -> ratelimit_status {
    guarded_check(|| {
        // SAFETY: the caller promises a limiter, a key, and memory for a decision and a number.
        let (store, key, decision, ticket) = unsafe {
            (live(limiter)?, self::key(key)?, OutPtr::new(decision, "decision")?, OutPtr::new(ticket, "ticket")?)
        };
        let callback = callback.ok_or(Failure::Null { field: "done" })?;
        Field::Cost.judge(cost)?;
        let begin = || begin(&store.handle, key);
        let (now, later) = (|decided: Decision| decision.put((&decided).into()), |result| callback.call(result));
        // SAFETY: the caller promises a limiter.
        let run = || unsafe { started::complete_or_start([limiter], store.callbacks, ticket, begin, now, later) };
        uncancellable_if(store.is_remote, run)
    })
}

/// Cancels the asynchronous call with this ticket, which then takes no permits.
///
/// - `cancelled`: receives true if `done` will not be called, and false if it has been or is about to be; may be NULL.
///
/// Always returns RATELIMIT_OK, even for an unknown ticket.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_consume_cancel(ticket: u64, cancelled: *mut bool) -> ratelimit_status {
    guarded(|| {
        let is_cancelled = started::cancel(ticket);
        // SAFETY: the header requires NULL or memory for a bool.
        unsafe { put_if_wanted(cancelled, is_cancelled) }
        Ok(())
    })
}

/// Cancels all waiting calls of a limiter with RATELIMIT_CLOSED, and makes later ones fail immediately. Functions that
/// do not wait still work. Call it before ratelimit_free if a thread can be blocked in ratelimit_consume.
///
/// Fails with RATELIMIT_NULL_POINTER, RATELIMIT_FREED, RATELIMIT_NOT_A_LIMITER.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_close(limiter: *mut ratelimit_limiter) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter.
        unsafe { live(limiter) }?.handle.close();
        Ok(())
    })
}

/// The caller's completion callback and its context.
pub(crate) struct DoneCallback {
    done: unsafe extern "C" fn(*mut c_void, i32, *const ratelimit_decision),
    context: *mut c_void,
}

// SAFETY: the header says that a thread of the library calls the function with its context.
unsafe impl Send for DoneCallback {}

impl DoneCallback {
    pub(crate) fn new(done: ratelimit_consume_fn, context: *mut c_void) -> Option<DoneCallback> {
        done.map(|done| DoneCallback { done, context })
    }

    pub(crate) fn call(self, result: Result<Decision, Failure>) {
        let (status, decision) = match result {
            Ok(decision) => (ratelimit_status::RATELIMIT_OK, Some(ratelimit_decision::from(&decision))),
            Err(failure) => (report(&failure), None),
        };
        // SAFETY: the header requires a function that takes this context until it was called.
        unsafe { (self.done)(self.context, status as i32, decision.as_ref().map_or(ptr::null(), ptr::from_ref)) }
    }
}

pub(crate) fn timeout(timeout_ms: u64) -> Option<Duration> {
    (timeout_ms != RATELIMIT_FOREVER).then(|| Duration::from_millis(timeout_ms))
}
