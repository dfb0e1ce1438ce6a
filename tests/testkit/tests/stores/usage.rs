//! `usage` reports what a store holds, or fails.

use crate::for_stores;
use crate::store::{Kind, Store, open_ready};
use ratelimit_any::{AsKey, CallError, Handle, OnStoreError};
use std::time::Duration;

/// 2027-01-31 23:00 in UTC.
const NOW_MS: u64 = 1_801_436_400_000;
const HOUR_MS: u64 = 3_600_000;

/// Returns `used`, `remaining` and `reset_after_ms` of each policy.
fn usage(handle: &Handle, key: &str, at_ms: u64) -> Vec<(u32, u32, u64)> {
    let usage = handle.start_usage(key.as_key(), Some(at_ms)).wait().unwrap();
    usage.iter().map(|usage| (usage.used, usage.remaining, usage.reset_after_ms)).collect()
}

fn usage_covers_every_policy(kind: Kind) {
    let store = Store::start(kind);
    let handle = store.open("100/minute; 10000/month; bucket 10 + 1/s; sliding 50/day by hour");
    // Stores with sweeps never go back to before `ready`.
    if store.swap.is_none() {
        handle.clear().wait().unwrap();
    }
    assert_eq!(usage(&handle, "ada", NOW_MS), [(0, 100, 60_000), (0, 10_000, HOUR_MS), (0, 10, 0), (0, 50, 0)]);
    let _ = handle.start_charge("ada".as_key(), 25, Some(NOW_MS)).wait().unwrap();
    assert_eq!(
        usage(&handle, "ada", NOW_MS + 500),
        [(25, 75, 59_500), (25, 9_975, HOUR_MS - 500), (25, 0, 15_500), (25, 25, 25 * HOUR_MS - 500)]
    );
    let closed = handle.with_limits("0/minute; 20/month; bucket 10 + 1/s; sliding 0/day by hour").unwrap();
    assert_eq!(usage(&closed, "ada", NOW_MS), [(25, 0, 60_000), (25, 0, HOUR_MS), (25, 0, 16_000), (25, 0, 0)]);

    // The block ends in February.
    let _ = handle.start_block("ada".as_key(), HOUR_MS, Some(NOW_MS)).wait().unwrap();
    let month = handle.start_usage("ada".as_key(), Some(NOW_MS)).wait().unwrap()[1];
    assert_eq!((month.blocked, month.used, month.reset_after_ms), (true, 0, (1 + 28 * 24) * HOUR_MS));
}
for_stores!(usage_covers_every_policy);

fn usage_stores_nothing(kind: Kind) {
    let store = Store::start(kind);
    let handle = open_ready(&store.options().max_identities(1), "sliding 5/hour");
    assert!(handle.check("ada").wait().is_allowed());
    let stats = handle.stats();
    for _ in 0..3 {
        assert_eq!(["ada", "bob"].map(|key| handle.usage(key).wait().unwrap()[0].used), [1, 0]);
    }
    assert_eq!(handle.stats(), stats);
    assert_eq!(handle.reset("bob").wait(), Ok(false));
}
for_stores!(usage_stores_nothing);

#[test]
#[ignore = "needs redis"]
fn usage_of_a_paused_or_dead_server_is_an_error() {
    for signal in ["-STOP", "-KILL"] {
        let store = Store::start(Kind::Redis);
        let options = store.options().on_store_error(OnStoreError::Local).deadline(Duration::from_millis(200));
        let handle = open_ready(&options, "5/month");
        store.signal(signal);
        assert!(handle.check("ada").wait().degraded);
        let usage = handle.usage("ada").wait();
        assert!(matches!(&usage, Err(CallError::NotReady(text)) if text.contains(handle.name())), "{usage:?}");
    }
}

fn usage_of_a_store_that_replies_too_late_is_an_error(kind: Kind) {
    let store = Store::start(kind);
    store.open("1/day");
    let handle = crate::store::open(&store.options().deadline(Duration::from_millis(20)), "5/month");
    store.signal("-STOP");
    let usage = handle.usage("ada").wait();
    store.signal("-CONT");
    assert!(matches!(usage, Err(CallError::NotReady(_))), "{usage:?}");
}
for_stores!(usage_of_a_store_that_replies_too_late_is_an_error: redis, cluster, postgres, pgbouncer);
