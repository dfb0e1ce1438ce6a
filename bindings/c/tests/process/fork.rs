//! A process that forks: its child counts apart, and is told so.

#![allow(unsafe_code, reason = "it calls the functions like a C program, and forks")]
#![cfg(unix)]

use ratelimit::ratelimit_status::RATELIMIT_OK;
use ratelimit::*;
use std::ffi::{CStr, c_char, c_void};
use std::ptr::{null, null_mut};
use std::sync::Mutex;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

type Warnings = Mutex<Vec<(i32, String)>>;

unsafe extern "C" fn warn(context: *mut c_void, warning: i32, message: *const c_char) {
    // SAFETY: the limiters here are made with such a context, and the library's messages end in a NUL.
    let (warnings, message) = unsafe { (&*context.cast::<Warnings>(), CStr::from_ptr(message)) };
    let message = message.to_str().expect("the library writes UTF-8").to_owned();
    warnings.lock().expect("no test panics with it").push((warning, message));
}

fn limiter(warning: ratelimit_warning_fn, warnings: &Warnings) -> *mut ratelimit_limiter {
    limiter_with(warning, warnings, &[])
}

fn limiter_with(
    warning: ratelimit_warning_fn,
    warnings: &Warnings,
    options: &[ratelimit_option],
) -> *mut ratelimit_limiter {
    let policy = ratelimit_policy { algorithm: 3, limit: 2, window_ms: 86_400_000, refill: 0 };
    let config = ratelimit_config {
        size: size_of::<ratelimit_config>(),
        policies: &policy,
        policy_count: 1,
        max_identities: 10,
        clock: None,
        clock_context: null_mut(),
        warning,
        warning_context: (&raw const *warnings).cast_mut().cast(),
        path: null(),
        path_length: 0,
        name: null(),
        name_length: 0,
        on_store_error: 0,
        deadline_ms: 60_000,
        store: null(),
        store_length: 0,
        increment: None,
        increment_context: null_mut(),
        refusal_memory_ms: 0,
        cluster: null(),
        options: options.as_ptr(),
        option_count: options.len(),
    };
    let mut limiter = null_mut();
    // SAFETY: each pointer is to what it says.
    assert_eq!(unsafe { ratelimit_new(&config, &mut limiter) }, RATELIMIT_OK);
    limiter
}

/// Checks once at time 0; says what is left.
fn check(limiter: *mut ratelimit_limiter) -> u32 {
    let key = ratelimit_key { bytes: null(), length: 0, kind: 0 };
    // SAFETY: any bytes make a decision.
    let mut decision: ratelimit_decision = unsafe { std::mem::zeroed() };
    // SAFETY: each pointer is to what it says.
    assert_eq!(unsafe { ratelimit_check(limiter, &key, 1, 0, &mut decision) }, RATELIMIT_OK);
    decision.remaining
}

/// Runs in a child; says whether it came to its end with this answer.
fn in_child(run: impl FnOnce() -> bool) -> bool {
    // SAFETY: the child runs what a program of one thread may, and ends without running what its parent left.
    unsafe {
        let child = libc::fork();
        assert_ne!(child, -1, "the system has no room for a child");
        if child == 0 {
            libc::_exit(if run() { 0 } else { 1 });
        }
        let mut status = -1;
        assert_eq!(libc::waitpid(child, &mut status, 0), child);
        status == 0
    }
}

/// All in one test: while a test forks, no other thread may be in a call.
#[test]
fn forks() {
    if ratelimit_testkit::ran_alone() {
        return;
    }
    // First, because a child can reuse the stacks of its parent's threads.
    #[cfg(target_os = "linux")]
    a_wait_that_gets_no_thread_fails_and_takes_nothing();
    a_child_is_warned_once_of_each_limiter_that_is_older_than_it();
    a_child_has_threads_of_its_own_and_shares_the_store();
}

/// Takes a permit on the threads of the library; returns what is left.
fn started(limiter: *mut ratelimit_limiter) -> Option<u32> {
    unsafe extern "C" fn done(context: *mut c_void, _: i32, decision: *const ratelimit_decision) {
        // SAFETY: the context is made below, and the header says what the decision is.
        let _ =
            unsafe { Box::from_raw(context.cast::<Sender<_>>()).send(decision.as_ref().map(|made| made.remaining)) };
    }
    let (key, (sender, answers)) = (ratelimit_key { bytes: null(), length: 0, kind: 0 }, channel::<Option<u32>>());
    let context = Box::into_raw(Box::new(sender)).cast();
    // SAFETY: each pointer is to what it says, or NULL.
    unsafe { ratelimit_consume_start(limiter, &key, 1, RATELIMIT_FOREVER, Some(done), context, null_mut()) };
    answers.recv_timeout(Duration::from_secs(60)).ok()?
}

fn a_child_has_threads_of_its_own_and_shares_the_store() {
    let options =
        [("name", "forked"), ("store", "cluster://?listen=127.0.0.1:0")].map(|(name, value)| ratelimit_option {
            name: name.as_ptr().cast(),
            name_length: name.len(),
            value: value.as_ptr().cast(),
            value_length: value.len(),
        });
    let warnings = Warnings::default();
    let limiter = limiter_with(Some(warn), &warnings, &options);
    // SAFETY: each process frees it once.
    let free = || unsafe { ratelimit_free(limiter) } == RATELIMIT_OK;
    let is_warned = || warnings.lock().expect("no test panics with it").iter().any(|(warning, _)| *warning == 1);
    assert_eq!(started(limiter), Some(1));
    assert!(in_child(|| started(limiter) == Some(0) && !is_warned() && free()));
    assert!(free());
}

fn a_child_is_warned_once_of_each_limiter_that_is_older_than_it() {
    let warnings = Warnings::default();
    let warned = || warnings.lock().expect("no test panics with it").len();
    let (old, silent) = (limiter(Some(warn), &warnings), limiter(None, &warnings));
    assert_eq!((check(old), check(silent), warned()), (1, 1, 0));
    let told = in_child(|| {
        let once = (check(old), warned()) == (0, 1) && (check(old), warned()) == (0, 1);
        let expected = "the process has forked since the limiter was created: parent and child have separate counters";
        let said = *warnings.lock().expect("no test panics with it") == [(1, expected.to_owned())];
        let young = limiter(Some(warn), &warnings);
        let quiet = (check(young), check(silent), warned()) == (1, 0, 1);
        let again = in_child(|| (check(young), warned()) == (0, 2) && (check(old), warned()) == (0, 3));
        once && said && quiet && again
    });
    assert!(told);
    assert_eq!((check(old), warned()), (0, 0), "the parent is not told, and counts apart");
    // SAFETY: each is freed once.
    assert_eq!(unsafe { [ratelimit_free(old), ratelimit_free(silent)] }, [RATELIMIT_OK; 2]);
}

#[cfg(target_os = "linux")]
fn a_wait_that_gets_no_thread_fails_and_takes_nothing() {
    unsafe extern "C" fn done(_: *mut c_void, _: i32, _: *const ratelimit_decision) {}
    assert!(in_child(|| {
        let (limiter, key) = (limiter(None, &Warnings::default()), ratelimit_key { bytes: null(), length: 0, kind: 0 });
        let mut before = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
        // SAFETY: each pointer is to what it says, or NULL.
        let status = unsafe {
            libc::getrlimit(libc::RLIMIT_AS, &mut before);
            libc::setrlimit(libc::RLIMIT_AS, &libc::rlimit { rlim_cur: 0, ..before });
            let status = ratelimit_consume_start(limiter, &key, 1, 0, Some(done), null_mut(), null_mut());
            libc::setrlimit(libc::RLIMIT_AS, &before);
            status
        };
        status == ratelimit_status::RATELIMIT_NOT_READY && started(limiter) == Some(1)
    }));
}
