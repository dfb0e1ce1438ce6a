//! A store that is paused or dead. The tests of `stores/host` stop and kill the process that has a folder's lock.

use crate::load::all;
use crate::store::{Kind, MINUTE, Store, open};
use crate::{for_stores, until};
use ratelimit_any::{CallError, DecidedBy, OnStoreError};
use std::thread;
use std::time::Duration;

fn a_short_pause_releases_nobody(kind: Kind) {
    let store = Store::start(kind);
    let handle = store.open("sliding 3/hour");
    store.signal("-STOP");
    let calls: Vec<_> = (0..50).map(|_| handle.consume("ada", 1, Some(MINUTE))).collect();
    let decisions = thread::scope(|scope| {
        scope.spawn(|| {
            thread::sleep(Duration::from_millis(500));
            store.signal("-CONT");
        });
        all(calls.into_iter())
    });
    assert_eq!(decisions.iter().flatten().filter(|decision| decision.is_allowed()).count(), 3);
    assert_eq!(handle.stats().failed, 0);
}
for_stores!(a_short_pause_releases_nobody: redis, cluster);

#[test]
fn a_cluster_goes_on_without_the_process_that_decided() {
    for signal in ["-STOP", "-KILL"] {
        let store = Store::start(Kind::Cluster);
        let handle = store.open("sliding 5/hour");
        store.signal(signal);
        until(|| handle.check("ada").wait().decided_by == DecidedBy::Store);
        (0..20).for_each(|_| _ = handle.check("ada").wait());
        let stats = handle.stats();
        assert!(stats.failed == 0 && stats.allowed <= 5 + stats.busy.min(5), "{signal}: {stats:?}");
        // It is degraded because a process was lost, but the cluster has counted it.
        let taken = handle.check("bob").wait();
        assert_eq!((taken.degraded, handle.refund("bob", &taken).wait()), (true, Ok(1)));
    }
}

#[test]
fn a_failed_server_is_reported_until_it_works_again() {
    for (signal, cause) in [("-STOP", "no answer"), ("-KILL", "refused")] {
        let mut store = Store::start(Kind::Redis);
        let handle = store.open("sliding 3/hour");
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
        assert_eq!((0..10).filter(|_| handle.check("bob").wait().is_allowed()).count(), 3);
        assert_eq!((store.warnings("works again").len(), store.warnings("hunter2").len()), (1, 0));
    }
}

#[test]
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

fn a_caller_that_leaves_takes_nothing(kind: Kind) {
    let store = Store::start_away(kind, 30);
    let handle = store.open("sliding 5/hour");
    drop((handle.consume("ada", 2, None), handle.consume("ada", 2, None)));
    assert!(handle.check("ada").wait().is_allowed());
    until(|| handle.remaining("ada").wait() == Ok(4));
}
for_stores!(a_caller_that_leaves_takes_nothing);
