//! Several limits at once: all or nothing.

use crate::clock::given_time;
use crate::decision::ratelimit_decision;
use crate::failure::{Failure, guarded, guarded_check, report};
use crate::key::{borrow, ratelimit_key};
use crate::limiter::{live, ratelimit_limiter};
use crate::memory::{Items, OutPtr};
use crate::started::complete_or_start;
use crate::status::ratelimit_status;
use crate::store::HostCallbacks;
use crate::waiting::timeout;
use core::ffi::c_void;
use core::ptr;
use ratelimit_any::{Handle, uncancellable_if};
use ratelimit_core::{Decisions, KeyRef};

/// One part of ratelimit_check_all or ratelimit_consume_all: a limiter, a key and a cost.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct ratelimit_request {
    /// The limiter, in any store. One with config.increment must be the last request of a check, or the only request of
    /// a wait.
    pub limiter: *mut ratelimit_limiter,
    /// The key.
    pub key: ratelimit_key,
    /// Permits, 1 to 2^32 - 1.
    pub cost: u64,
}

/// The completion callback of ratelimit_consume_all_or_start. It runs once, on the library's callback thread, under the
/// rules of ratelimit_consume_fn. `decisions` has `count` entries, and `index` is the denied request, or `count` if all
/// were allowed. After an error, `decisions` is NULL, and `count` and `index` are 0.
pub type ratelimit_consume_all_fn = Option<
    unsafe extern "C" fn(
        context: *mut c_void,
        status: i32,
        decisions: *const ratelimit_decision,
        count: usize,
        index: usize,
    ),
>;

/// Takes the permits of all requests, or of none.
///
/// The requests are checked in order, and the earlier ones are rolled back after a denial. That is not atomic: a
/// concurrent call can be denied because of permits that are about to be rolled back, so put the tightest limit first.
/// Warnings go to the first limiter that has a store.
///
/// - `requests`: `count` of them; may be NULL if `count` is 0.
/// - `now_ms`: as for ratelimit_check. With RATELIMIT_NOW each limiter reads its own clock.
/// - `decisions`: receives `count` decisions. Either all are allowed, or each is the denial with the longest wait.
/// - `index`: receives the index of the request that this denial belongs to, or `count` if all are allowed.
///
/// Fails as ratelimit_check does, with RATELIMIT_MALFORMED if two requests name the same counters and key, and with
/// RATELIMIT_UNSUPPORTED (config.increment). A failed call takes no permits.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_check_all(
    requests: *const ratelimit_request,
    count: usize,
    now_ms: u64,
    decisions: *mut ratelimit_decision,
    index: *mut usize,
) -> ratelimit_status {
    guarded_check(|| {
        // SAFETY: the header requires `count` requests, and memory for as many decisions and a number.
        let all = unsafe { All::new(requests, count, decisions, index) }?;
        let begin = || Handle::start_check_all(&all.parts, given_time(now_ms));
        all.put(&uncancellable_if(all.is_remote, || all.callbacks.block(begin))?);
        Ok(())
    })
}

/// Blocks until all requests can be allowed together, and takes their permits. It holds no permits while it waits, and
/// later calls of this process for the same keys cannot starve it. `decisions` and `index` receive the result, as in
/// ratelimit_check_all.
///
/// `timeout_ms` is the longest wait, or RATELIMIT_FOREVER. Fails as ratelimit_check_all and ratelimit_consume do.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_consume_all(
    requests: *const ratelimit_request,
    count: usize,
    timeout_ms: u64,
    decisions: *mut ratelimit_decision,
    index: *mut usize,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires `count` requests, and memory for as many decisions and a number.
        let all = unsafe { All::new(requests, count, decisions, index) }?;
        all.put(&all.callbacks.block(|| Handle::start_consume_all(&all.parts, timeout(timeout_ms)))?);
        Ok(())
    })
}

/// Waits until all requests can be allowed together, without blocking the thread.
///
/// If the result is known immediately, `ticket` receives 0, `decisions` and `index` are written as in
/// ratelimit_check_all, and `done` is not called. Otherwise `ticket` receives a number for ratelimit_consume_cancel,
/// and `done` is called later with `context`. The wait ends with RATELIMIT_CLOSED if one of its limiters is freed.
///
/// Fails as ratelimit_consume_all does. Then `done` is not called.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_consume_all_or_start(
    requests: *const ratelimit_request,
    count: usize,
    timeout_ms: u64,
    done: ratelimit_consume_all_fn,
    context: *mut c_void,
    decisions: *mut ratelimit_decision,
    index: *mut usize,
    ticket: *mut u64,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires `count` requests, and memory for as many decisions and two numbers.
        let (all, ticket) = unsafe { (All::new(requests, count, decisions, index)?, OutPtr::new(ticket, "ticket")?) };
        let callback = AllDoneCallback { done: done.ok_or(Failure::Null { field: "done" })?, context, count };
        let limiters = all.requests.iter().map(|request| request.limiter);
        let begin = || Handle::start_consume_all(&all.parts, timeout(timeout_ms));
        let (now, later) = (|decided| all.put(&decided), |result| callback.call(result));
        // SAFETY: the header requires a limiter in each request.
        unsafe { complete_or_start(limiters, all.callbacks, ticket, begin, now, later) }
    })
}

/// The arguments that these functions have in common.
struct All<'a> {
    requests: Items<ratelimit_request>,
    parts: Vec<(&'a Handle, KeyRef<'a>, u64)>,
    callbacks: HostCallbacks,
    is_remote: bool,
    decisions: OutPtr<ratelimit_decision>,
    index: OutPtr<usize>,
}

impl All<'_> {
    /// # Safety
    /// As for [`ratelimit_check_all`].
    unsafe fn new(
        requests: *const ratelimit_request,
        count: usize,
        decisions: *mut ratelimit_decision,
        index: *mut usize,
    ) -> Result<Self, Failure> {
        // SAFETY: the caller promises `count` requests, and memory for as many decisions and a number.
        let (requests, decisions, index) = unsafe {
            let requests = Items::new(requests, count, ["requests", "count"])?;
            (requests, OutPtr::several(decisions, count, ["decisions", "count"])?, OutPtr::new(index, "index")?)
        };
        let (mut parts, mut of_first, mut of_stores, mut is_remote) = (Vec::new(), None, None, false);
        for request in requests.iter() {
            // SAFETY: the caller promises a limiter and a key in each request.
            let (store, key) = unsafe { (live(request.limiter)?, borrow(request.key)?) };
            parts.push((&store.handle, key, request.cost));
            of_first.get_or_insert(store.callbacks);
            if store.handle.memory().is_none() {
                of_stores.get_or_insert(store.callbacks).increment = store.callbacks.increment;
                is_remote |= store.is_remote;
            }
        }
        let callbacks = of_stores.or(of_first).unwrap_or(HostCallbacks::NONE);
        Ok(All { requests, parts, callbacks, is_remote, decisions, index })
    }

    fn put(&self, decided: &Decisions) {
        let (decisions, index) = converted(decided, self.parts.len());
        for (place, decision) in decisions.into_iter().enumerate() {
            // SAFETY: there is memory for as many decisions as there are parts.
            unsafe { self.decisions.at(place) }.put(decision);
        }
        self.index.put(index);
    }
}

/// Returns the `count` decisions and the index of [`ratelimit_check_all`].
fn converted(decided: &Decisions, count: usize) -> (Vec<ratelimit_decision>, usize) {
    let of_part = |place: usize| decided.refusal.as_ref().unwrap_or_else(|| &decided.decisions[place]).into();
    ((0..count).map(of_part).collect(), decided.index.unwrap_or(count))
}

/// The caller's completion callback and its arguments.
struct AllDoneCallback {
    done: unsafe extern "C" fn(*mut c_void, i32, *const ratelimit_decision, usize, usize),
    context: *mut c_void,
    count: usize,
}

// SAFETY: the header says that a thread of the library calls the function with its context.
unsafe impl Send for AllDoneCallback {}

impl AllDoneCallback {
    fn call(self, result: Result<Decisions, Failure>) {
        let result = result.map(|decided| converted(&decided, self.count));
        let (status, decisions, count, index) = match &result {
            Ok((decisions, index)) => (ratelimit_status::RATELIMIT_OK, decisions.as_ptr(), self.count, *index),
            Err(failure) => (report(failure), ptr::null(), 0, 0),
        };
        // SAFETY: the header requires a function that takes this context until it was called.
        unsafe { (self.done)(self.context, status as i32, decisions, count, index) }
    }
}
