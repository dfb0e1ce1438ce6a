//! Views of one bucket that differ only in their rate never get each other's decisions.

use crate::load::all;
use crate::store::{Kind, MINUTE, Store, open, open_ready};
use crate::{for_stores, soon, until_asleep};
use ratelimit_any::{CallError, DecidedBy, Handle, OnStoreError, Options};
use ratelimit_core::{AsKey, ManualClock};

const SLOW: &str = "bucket 10 + 1/hour";
const FAST: &str = "bucket 10 + 1/minute";
const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 3_600_000;

/// Returns the slow limiter, its fast view, and their clock.
fn slow_and_fast(options: Options) -> (Handle, Handle, ManualClock) {
    let clock = ManualClock::default();
    let slow = open_ready(&options.refusal_memory(MINUTE).clock(clock.clone()), SLOW);
    let fast = slow.with_limits(FAST).unwrap();
    (slow, fast, clock)
}

fn a_cached_denial_answers_only_its_own_rate(kind: Kind) {
    let store = Store::start(kind);
    let (slow, fast, clock) = slow_and_fast(store.options());
    assert!(slow.check_cost("ada", 10).wait().unwrap().is_allowed());
    let waits = [&slow, &fast, &fast, &slow].map(|handle| handle.check("ada").wait().retry_after_ms);
    assert_eq!(waits, [HOUR_MS, MINUTE_MS, MINUTE_MS, HOUR_MS].map(Some));

    clock.set(MINUTE_MS).unwrap();
    assert!(!slow.check("ada").wait().is_allowed());
    assert!(fast.check("ada").wait().is_allowed());
}
for_stores!(a_cached_denial_answers_only_its_own_rate: memory, folder, redis, postgres, pgbouncer, swap, lossy_swap);

fn assert_simultaneous_calls_keep_their_rates(options: Options) {
    let (slow, fast, _clock) = slow_and_fast(options);
    let tenants = [(&slow, "ada", HOUR_MS), (&fast, "bob", MINUTE_MS), (&fast, "ada", MINUTE_MS)];
    let made = all((0..60).map(|call| tenants[call % 3].0.check(tenants[call % 3].1)));
    for (call, decision) in made.iter().enumerate() {
        assert_eq!(decision.reset_after_ms, tenants[call % 3].2, "call {call}");
    }
    assert_eq!(made.iter().filter(|decision| decision.is_allowed()).count(), 20);
}

fn simultaneous_calls_keep_their_rates(kind: Kind) {
    let store = Store::start(kind);
    assert_simultaneous_calls_keep_their_rates(store.options());
}
for_stores!(simultaneous_calls_keep_their_rates: memory, folder, redis, postgres, pgbouncer, swap, lossy_swap);

#[test]
#[ignore = "needs redis"]
fn simultaneous_calls_keep_their_rates_with_joined_keys() {
    let mut store = Store::start(Kind::Redis);
    store.address += "?join_keys=true";
    assert_simultaneous_calls_keep_their_rates(store.options());
}

fn a_waiter_keeps_the_rate_of_its_view(kind: Kind) {
    // With slow replies, a clock that is moved too early fails this test on every machine.
    let store = Store::start_away(kind, 50);
    let (slow, fast, clock) = slow_and_fast(store.options());
    assert!(slow.check_cost("ada", 10).wait().unwrap().is_allowed());
    assert!(slow.consume("ada", 1, Some(2 * MINUTE)).wait().unwrap().timed_out);
    let mut first = fast.wait("ada".as_key(), 1, Some(2 * MINUTE));
    let mut second = slow.wait("ada".as_key(), 1, None);
    until_asleep(&mut first);
    until_asleep(&mut second);

    clock.set(MINUTE_MS).unwrap();
    assert_eq!(soon(first.into()).map(|made| (made.is_allowed(), made.at_ms)), Ok((true, MINUTE_MS)));
    until_asleep(&mut second);
    clock.set(MINUTE_MS + HOUR_MS).unwrap();
    assert_eq!(soon(second.into()).map(|made| (made.is_allowed(), made.reset_after_ms)), Ok((true, HOUR_MS)));
}
for_stores!(a_waiter_keeps_the_rate_of_its_view: memory, folder, redis, postgres, pgbouncer, swap, lossy_swap);

#[test]
#[ignore = "needs redis"]
fn the_local_fallback_keeps_the_rate_of_each_view() {
    let mut store = Store::start(Kind::Redis);
    let (slow, fast, clock) = slow_and_fast(store.options().on_store_error(OnStoreError::Local));
    assert!(slow.check_cost("ada", 10).wait().unwrap().is_allowed());
    assert!(!slow.check("ada").wait().is_allowed());
    // This write lifts the denial above, which the fallback would otherwise repeat for an hour.
    clock.set(10 * MINUTE_MS).unwrap();
    assert_eq!(fast.charge("ada", 1).wait().unwrap().remaining, 9);

    store.server = None;
    let made = slow.check_cost("ada", 10).wait().unwrap();
    assert_eq!((made.is_allowed(), made.decided_by), (true, DecidedBy::Local));
    let waits = [&slow, &fast].map(|handle| handle.check("ada").wait().retry_after_ms);
    assert_eq!(waits, [HOUR_MS, MINUTE_MS].map(Some));
}

#[test]
fn a_cluster_rejects_a_changed_bucket() {
    let store = Store::start(Kind::Cluster);
    let handle = open(&store.options(), "5/minute; bucket 10 + 1/hour");
    assert!(handle.with_limits("9/minute; bucket 10 + 1/hour").is_ok());
    for limits in ["fixed 5/minute; bucket 10 + 1/7m", "fixed 5/minute; bucket 20 + 1/hour"] {
        let Err(CallError::Argument(error)) = handle.with_limits(limits) else { panic!("{limits} is accepted") };
        let rule = "written with the limiter's own bucket, because in a cluster only windows can change; \
            use a limiter for each bucket, or another store";
        assert_eq!((error.name(), error.to_string()), ("malformed", format!("policies is {limits:?}, must be {rule}")));
    }
}
