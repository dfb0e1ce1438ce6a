//! A completion callback may free its limiter and its context, so the call that starts it must be done with both.

use crate::folder::{config, damage, open};
use crate::waiting::{next, start};
use crate::{UNTOUCHED, free, key, limiter};
use ratelimit::ratelimit_status::RATELIMIT_OK;
use ratelimit::*;
use std::ffi::{c_char, c_void};
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicPtr, AtomicU64};
use std::sync::mpsc::{Sender, channel};

struct Context {
    limiter: AtomicPtr<ratelimit_limiter>,
    ticket: AtomicU64,
    has_warned: AtomicBool,
    /// Receives `has_warned` and `ticket` as the completion callback finds them.
    found: Sender<(bool, u64)>,
}

/// Ends the wait, and returns only after its completion callback if that can run already.
unsafe extern "C" fn warn(context: *mut c_void, _: i32, _: *const c_char) {
    // SAFETY: the limiter has such a context.
    let context = unsafe { &*context.cast::<Context>() };
    // SAFETY: the limiter is freed after its callbacks.
    unsafe { ratelimit_close(context.limiter.load(SeqCst)) };
    // Completion callbacks run in order.
    let (other, (sender, completed)) = (limiter("1/day"), channel());
    start(other, 0, move |_| _ = sender.send(()));
    next(&completed);
    free(other);
    context.has_warned.store(true, SeqCst);
}

unsafe extern "C" fn done(context: *mut c_void, _: i32, _: *const ratelimit_decision) {
    // SAFETY: the call has such a context.
    let context = unsafe { &*context.cast::<Context>() };
    let _ = context.found.send((context.has_warned.load(SeqCst), context.ticket.load(SeqCst)));
}

unsafe extern "C" fn all_done(context: *mut c_void, status: i32, all: *const ratelimit_decision, _: usize, _: usize) {
    // SAFETY: the call has the same context.
    unsafe { done(context, status, all) }
}

/// `begin` starts a wait on a store that has failed, with this context and memory for its ticket.
fn assert_completes_last(begin: impl FnOnce(*mut ratelimit_limiter, *mut c_void, *mut u64) -> ratelimit_status) {
    let (folder, (sender, found)) = (tempfile::tempdir().expect("there is room"), channel());
    let context = Context { limiter: AtomicPtr::default(), ticket: 0.into(), has_warned: false.into(), found: sender };
    let warning_context = (&raw const context).cast_mut().cast();
    let limiter = open(&ratelimit_config {
        on_store_error: ratelimit_on_store_error::RATELIMIT_ON_STORE_ERROR_DENY as i32,
        warning: Some(warn),
        warning_context,
        ..config(folder.path().to_str().expect("it is UTF-8"), "login")
    });
    context.limiter.store(limiter, SeqCst);
    damage(folder.path());
    assert_eq!(begin(limiter, warning_context, context.ticket.as_ptr()), RATELIMIT_OK);
    let ticket = context.ticket.load(SeqCst);
    assert_ne!(ticket, 0);
    let found = next(&found);
    free(limiter);
    assert_eq!(found, (true, ticket));
}

#[test]
fn consume_start_warns_and_writes_the_ticket_before_the_callback() {
    // SAFETY: each pointer is to what it says.
    assert_completes_last(|limiter, context, ticket| unsafe {
        ratelimit_consume_start(limiter, &key(b"ada"), 1, RATELIMIT_FOREVER, Some(done), context, ticket)
    });
}

#[test]
fn consume_or_start_warns_and_writes_the_ticket_before_the_callback() {
    let (ada, mut decision) = (key(b"ada"), UNTOUCHED);
    // SAFETY: each pointer is to what it says.
    assert_completes_last(|limiter, context, ticket| unsafe {
        ratelimit_consume_or_start(limiter, &ada, 1, RATELIMIT_FOREVER, Some(done), context, &mut decision, ticket)
    });
}

#[test]
fn consume_all_or_start_warns_and_writes_the_ticket_before_the_callback() {
    let (mut decision, mut index, forever) = (UNTOUCHED, 0, RATELIMIT_FOREVER);
    // SAFETY: each pointer is to what it says.
    assert_completes_last(|limiter, context, ticket| unsafe {
        let request = ratelimit_request { limiter, key: key(b"ada"), cost: 1 };
        ratelimit_consume_all_or_start(&request, 1, forever, Some(all_done), context, &mut decision, &mut index, ticket)
    });
}
