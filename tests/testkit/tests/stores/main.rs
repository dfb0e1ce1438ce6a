//! One suite for all stores. Each test opens a handle by an address, with default options unless it is about an option.

#![cfg(unix)]
#![allow(clippy::unwrap_used, clippy::panic, clippy::print_stdout, reason = "tests")]

mod decisions;
mod failures;
mod handles;
mod load;
mod proxy;
mod store;
#[path = "../../../../core/tests/subject/mod.rs"]
mod subject;
mod waiting;

/// Runs a function of a [`store::Kind`] as one test for each store that is named.
macro_rules! for_stores {
    ($test:ident: $($store:ident),+) => {
        mod $test {
            $(
                #[test]
                fn $store() {
                    super::$test(crate::store::Kind::named(stringify!($store)));
                }
            )+
        }
    };
    ($test:ident) => {
        #[cfg(target_os = "linux")]
        crate::for_stores!($test: memory, folder, redis, cluster);
        #[cfg(not(target_os = "linux"))]
        crate::for_stores!($test: memory, redis, cluster);
    };
}
use for_stores;

/// Waits until something is true, at most for a minute.
#[track_caller]
fn until(mut is_true: impl FnMut() -> bool) {
    let start = std::time::Instant::now();
    while !is_true() {
        assert!(start.elapsed().as_secs() < 60, "it did not happen");
        std::thread::sleep(std::time::Duration::from_millis(10));
    }
}
