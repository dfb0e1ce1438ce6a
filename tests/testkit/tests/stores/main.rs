//! One suite for all stores. Its handles have a long deadline, except in tests of a timeout and in the burst tests.

#![cfg(unix)]
#![allow(clippy::unwrap_used, clippy::panic, clippy::print_stdout, reason = "tests")]

mod bucket_views;
mod burst;
mod concurrency;
mod decisions;
mod failures;
mod flaws;
mod handles;
mod lease_failures;
mod load;
mod proxy;
mod quota_vectors;
mod quotas;
mod reservations;
mod several;
mod stalled;
mod store;
#[path = "../../../../core/tests/api/subject.rs"]
mod subject;
mod swap;
mod swap_table;
mod taking;
mod urls;
mod usage;
mod waiting;
mod warnings;

use ratelimit_core::driver::{Call, Step};

/// Runs a function of a [`store::Kind`] as one test for each store that is named, or for all. `by url` leaves out the
/// swap stores, whose handles share only their counters.
///
/// A store's test is ignored if it needs a server. `cluster = "slow"` ignores it for another reason, and
/// `as burst` leaves all of them to `make test-burst`.
macro_rules! for_stores {
    ($test:ident) => {
        crate::for_stores!($test: memory, folder, redis, cluster, postgres, pgbouncer, swap, lossy_swap);
    };
    ($test:ident by url) => {
        crate::for_stores!($test: memory, folder, redis, cluster, postgres, pgbouncer);
    };
    ($test:ident as burst: $($store:ident),+) => {
        crate::for_stores!($test: $($store = "burst"),+);
    };
    ($test:ident: $($store:ident $(= $reason:literal)?),+) => {
        mod $test {
            $(crate::for_stores!(@one $test $store $($reason)?);)+
        }
    };
    (@one $test:ident redis) => { crate::for_stores!(@one $test redis "needs redis"); };
    (@one $test:ident postgres) => { crate::for_stores!(@one $test postgres "needs postgres"); };
    (@one $test:ident pgbouncer) => { crate::for_stores!(@one $test pgbouncer "needs pgbouncer"); };
    (@one $test:ident folder $($reason:literal)?) => {
        #[cfg(target_os = "linux")]
        crate::for_stores!(@define $test folder $($reason)?);
    };
    (@one $($rest:tt)+) => { crate::for_stores!(@define $($rest)+); };
    (@define $test:ident $store:ident $($reason:literal)?) => {
        #[test]
        $(#[ignore = $reason])?
        fn $store() {
            super::$test(crate::store::Kind::named(stringify!($store)));
        }
    };
}
use for_stores;

/// Lets a call go on for a moment, in which it must not end.
#[track_caller]
fn assert_waits<T: std::fmt::Debug>(call: &mut (impl Future<Output = T> + Unpin)) {
    for _ in 0..5 {
        let polled = std::pin::Pin::new(&mut *call).poll(&mut std::task::Context::from_waker(std::task::Waker::noop()));
        assert!(polled.is_pending(), "{polled:?}");
        std::thread::sleep(std::time::Duration::from_millis(4));
    }
}

/// Polls a waiting call until only its manual clock can wake it.
///
/// A denial's wait counts from the arrival of the reply. If a test moved the clock while a reply was on its way, the
/// call would be due that much later.
#[track_caller]
fn until_asleep<T: std::fmt::Debug + 'static>(call: &mut Call<T>) {
    until(|| match call.poll(std::task::Waker::noop()) {
        Step::Done(result) => panic!("the call did not wait: {result:?}"),
        Step::Sleep(wait_ms) => wait_ms.is_none(),
    });
}

/// Waits for a call, and fails if nothing has ended it within a minute.
#[track_caller]
fn soon<T: Send + 'static>(call: ratelimit_any::Pending<T>) -> T {
    let (sender, receiver) = std::sync::mpsc::channel();
    std::thread::spawn(move || sender.send(call.wait()));
    receiver.recv_timeout(store::MINUTE).unwrap()
}

/// Waits until something is true, at most for a minute.
#[track_caller]
fn until(mut is_true: impl FnMut() -> bool) {
    let start = std::time::Instant::now();
    while !is_true() {
        assert!(start.elapsed().as_secs() < 60, "it did not happen");
        std::thread::sleep(std::time::Duration::from_millis(10));
    }
}
