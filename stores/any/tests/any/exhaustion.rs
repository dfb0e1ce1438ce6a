//! A process without free threads or file descriptors. The limits are process-wide, so the test runs alone.

#![cfg(target_os = "linux")]
#![allow(unsafe_code, reason = "the standard library cannot set resource limits")]

use ratelimit_any::{DecidedBy, Increment, OnStoreError, Options, Policy};
use ratelimit_core::driver::Call;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

const DEADLINE: Duration = Duration::from_secs(60);

#[test]
fn async_calls_use_the_fallback_and_then_the_store() {
    if ratelimit_testkit::ran_alone() {
        return;
    }
    static CALLS: AtomicU64 = AtomicU64::new(0);
    let store = Increment::blocking(|_| Ok::<_, String>(CALLS.fetch_add(1, Ordering::Relaxed) + 1));
    let options = Options::new().name("api").store(Arc::new(store)).on_store_error(OnStoreError::Local);
    let limiter = options.deadline(DEADLINE).open(&Policy::parse_stack("1/100ms").unwrap()).unwrap();
    let consume = || Call::of_task(Box::pin(limiter.consume("ada", 1, None))).wait().unwrap().decided_by;
    let without = |resource| {
        let mut before = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
        // SAFETY: each pointer is to a `rlimit`.
        unsafe {
            libc::getrlimit(resource, &mut before);
            libc::setrlimit(resource, &libc::rlimit { rlim_cur: 0, ..before });
            let decided_by = [consume(), consume()];
            libc::setrlimit(resource, &before);
            decided_by
        }
    };
    // No address space means no stack for a thread.
    assert_eq!(without(libc::RLIMIT_AS), [DecidedBy::Local; 2]);
    assert_eq!(without(libc::RLIMIT_NOFILE), [DecidedBy::Local; 2]);
    limiter.ready(DEADLINE).wait().unwrap();
    assert_eq!(CALLS.load(Ordering::Relaxed), 1);
}
