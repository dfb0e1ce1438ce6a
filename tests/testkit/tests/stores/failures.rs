//! A store that is paused or dead. The tests of `stores/host` stop and kill the process that has a folder's lock.

use crate::load::all;
use crate::store::{Kind, LONG_DEADLINE, MINUTE, Store, open, open_ready};
use crate::{for_stores, until};
use ratelimit_any::{AsKey, CallError, DecidedBy, OnStoreError, consume_all};
use ratelimit_core::ManualClock;
use std::time::Duration;

#[test]
fn a_cluster_goes_on_without_the_process_that_decided() {
    for signal in ["-STOP", "-KILL"] {
        let store = Store::start(Kind::Cluster);
        let handle = open_ready(&store.default_options(), "sliding 5/hour");
        store.signal(signal);
        until(|| handle.check("ada").wait().decided_by == DecidedBy::Store);
        (0..20).for_each(|_| _ = handle.check("ada").wait());
        let stats = handle.stats();
        assert!(stats.failed == 0 && stats.allowed <= 5 + stats.busy.min(5), "{signal}: {stats:?}");
        // It is degraded because a process was lost, but the cluster has counted it.
        let handle = store.open("sliding 5/hour");
        let taken = handle.check("bob").wait();
        assert_eq!((taken.degraded, handle.refund("bob", &taken).wait()), (true, Ok(1)));
    }
}

#[test]
#[ignore = "needs redis"]
fn a_failed_server_is_reported_until_it_works_again() {
    for (signal, cause) in [("-STOP", "no answer"), ("-KILL", "refused")] {
        let mut store = Store::start(Kind::Redis);
        let options = store.default_options().on_store_error(OnStoreError::Allow);
        let handle = open_ready(&options, "sliding 3/hour");
        store.signal(signal);
        until(|| handle.check("ada").wait().decided_by == DecidedBy::Nobody && handle.stats().failed >= 10);
        assert_eq!((handle.reset("ada").wait(), handle.clear().wait()), (Ok(false), Ok(())));
        assert_eq!(store.warnings("may have done nothing").len(), 2);
        let not_ready = handle.ready(Duration::from_millis(200)).wait();
        assert!(matches!(&not_ready, Err(CallError::NotReady(text)) if text.contains(cause)), "{not_ready:?}");
        let warning = store.warnings("so calls are allowed").remove(0);
        assert!(warning.contains(handle.name()) && warning.contains("redis://127.0.0.1"), "{warning}");

        let waited = all((0..20).map(|_| handle.consume("eve", 1, Some(MINUTE))));
        assert_eq!(waited.iter().flatten().filter(|decision| decision.is_allowed()).count(), 3, "they keep the pace");

        if signal == "-STOP" {
            store.signal("-CONT")
        } else {
            store.start_server()
        }
        until(|| !handle.peek("bob").wait().unwrap().degraded);
        let handle = open(&options.deadline(LONG_DEADLINE), "sliding 3/hour");
        assert_eq!((0..10).filter(|_| handle.check("bob").wait().is_allowed()).count(), 3);
        assert_eq!((store.warnings("works again").len(), store.warnings("hunter2").len()), (1, 0));
    }
}

#[test]
#[ignore = "needs redis"]
fn a_refund_goes_to_who_decided() {
    let mut store = Store::start(Kind::Redis);
    let options = store.options();
    let rules = [OnStoreError::Allow, OnStoreError::Local, OnStoreError::Deny];
    let handles = rules.map(|rule| open(&options.clone().on_store_error(rule), "sliding 5/hour"));
    store.server = None;
    let without = handles.each_ref().map(|handle| handle.check_cost("ada", 2).wait().unwrap());
    assert_eq!(without.map(|made| made.decided_by), [DecidedBy::Nobody, DecidedBy::Local, DecidedBy::Nobody]);
    store.start_server();
    let handle = &handles[0];
    handle.ready(MINUTE).wait().unwrap();
    let taken = handle.check_cost("ada", 5).wait().unwrap();
    assert_eq!(without.map(|made| handle.refund("ada", &made).wait().unwrap()), [0, 2, 0]);
    assert_eq!(handle.remaining("ada").wait(), Ok(0));
    assert_eq!(handle.refund("ada", &taken).wait(), Ok(5));
}

#[test]
#[ignore = "needs redis"]
fn consume_all_is_paced_by_every_part_in_an_outage() {
    let mut store = Store::start(Kind::Redis);
    let (requests, tokens) = (store.open("bucket 600/hour"), store.open("bucket 60000/day"));
    store.server = None;
    let parts = [(&requests, "ada".as_key(), 1), (&tokens, "ada".as_key(), 4_000)];
    let passes = |_: &u32| consume_all(&parts, Some(Duration::from_secs(1))).wait().unwrap().is_allowed();
    assert_eq!((0..50).filter(passes).count(), 15);
}

#[test]
#[ignore = "needs redis"]
fn lockouts_and_blocks_hold_in_the_fallback() {
    let mut store = Store::start(Kind::Redis);
    let handle =
        open_ready(&store.options().on_store_error(OnStoreError::Local).lockout_ms(3_600_000), "sliding 1/second");
    until(|| handle.check("ada").wait().blocked);
    assert!(handle.block("eve", 3_600_000).wait().unwrap().blocked);
    store.server = None;
    assert_eq!(["ada", "eve", "bob"].map(|key| handle.check(key).wait().blocked), [true, true, false]);
}

fn a_cancelled_call_takes_nothing(kind: Kind) {
    let store = Store::start_away(kind, 30);
    // The bucket refills the first permits while they travel, so a refund would return nothing.
    let clock = ManualClock::new(1).unwrap();
    let handle = open_ready(&store.options().clock(clock.clone()), "bucket 9 + 1/second");
    let calls = [(); 2].map(|()| handle.consume("ada", 2, None));
    assert!(handle.check_cost("ada", 4).wait().unwrap().is_allowed());
    clock.advance(2_000).unwrap();
    assert!(handle.check("ada").wait().is_allowed());
    drop(calls);
    until(|| handle.remaining("ada").wait() == Ok(6));
}
for_stores!(a_cancelled_call_takes_nothing);
