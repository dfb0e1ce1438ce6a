//! With the default deadline, a healthy store holds its limit: in a burst, far away, and from a process's first call.
//!
//! Replies have to arrive in real time here, so these tests need a machine that does nothing else.

use crate::for_stores;
use crate::load::all;
use crate::store::{Kind, MINUTE, Process, Store, open, open_ready};
use ratelimit_any::{DecidedBy, Decision, Options};
use std::thread;
use std::time::Duration;

fn allowed_by(decisions: &[Decision], who: DecidedBy) -> usize {
    decisions.iter().filter(|decision| decision.is_allowed() && decision.decided_by == who).count()
}

fn burst(store: &Store, options: &Options, keys: usize) {
    let earlier_warnings = store.warnings("is busy").len();
    let handle = open(options, &format!("sliding {}/hour", 100 / keys));
    let decisions = all((0..20_000).map(|number| handle.check((number % keys).to_string())));
    let [by_store, locally, uncounted] = DecidedBy::ALL.map(|who| allowed_by(&decisions, who));
    println!("{:?}: {by_store} by the store, {locally} locally; {:?}", store.kind, handle.stats());
    assert_eq!((uncounted, handle.stats().failed), (0, 0), "{:?}", store.warnings(""));
    // Overload adds at most one limit for this process.
    assert!(by_store <= 100 && locally <= 100 && by_store + locally >= 100, "{by_store} and {locally}");
    assert_eq!(handle.stats().busy > 0, store.warnings("is busy").len() > earlier_warnings);
}

fn a_burst_does_not_turn_the_limit_off(kind: Kind) {
    let store = Store::start(kind);
    burst(&store, &store.default_options(), 1);
    burst(&store, &store.default_options(), 50);
}
for_stores!(a_burst_does_not_turn_the_limit_off as burst: memory, folder, redis, cluster, postgres, pgbouncer, swap);

/// A call that loses swaps until its deadline is denied, so this store gets a long one.
fn lost_swaps_do_not_turn_the_limit_off(kind: Kind) {
    let store = Store::start(kind);
    burst(&store, &store.options(), 1);
    burst(&store, &store.options(), 50);
}
for_stores!(lost_swaps_do_not_turn_the_limit_off: lossy_swap = "slow");

fn a_store_far_away_holds_its_limit(kind: Kind) {
    for round_trip_ms in [5, 30, 80] {
        let store = Store::start_away(kind, round_trip_ms);
        let handle = open_ready(&store.default_options(), "sliding 5/hour");
        let decisions: Vec<_> = (0..30).map(|_| handle.check("ada").wait()).collect();
        assert_eq!(DecidedBy::ALL.map(|who| allowed_by(&decisions, who)), [5, 0, 0], "{round_trip_ms} ms");
        burst(&store, &store.default_options(), 1);
    }
}
for_stores!(a_store_far_away_holds_its_limit as burst: redis, cluster, postgres, pgbouncer);

fn thousands_of_waiting_calls_keep_the_pace(kind: Kind) {
    let store = Store::start_away(kind, 5);
    let handle = open_ready(&store.default_options(), "sliding 1/100ms");
    let decisions = all((0..9_000).map(|_| handle.consume("ada", 1, Some(Duration::from_secs(1)))));
    let grants: Vec<_> = decisions.into_iter().map(Result::unwrap).filter(Decision::is_allowed).collect();
    assert!(!grants.is_empty() && grants.iter().all(|grant| !grant.degraded), "{grants:?}");
    assert!(grants.windows(2).all(|pair| pair[1].at_ms.abs_diff(pair[0].at_ms) >= 100), "{grants:?}");
}
for_stores!(thousands_of_waiting_calls_keep_the_pace as burst:
    memory, folder, redis, cluster, postgres, pgbouncer, swap, lossy_swap);

fn the_first_calls_of_new_processes_are_counted(kind: Kind) {
    let store = Store::start_away(kind, 30);
    let processes: Vec<_> = (0..3).map(|_| Process::checking(&store.address_for_a_process(), 10)).collect();
    let [allowed, busy, failed] = [0, 1, 2].map(|at| processes.iter().map(|(_, stats)| stats[at]).sum::<u64>());
    // Only a cluster is busy at first, while it searches.
    assert!(failed == 0 && (busy == 0 || kind == Kind::Cluster), "{busy} busy, {failed} failed");
    assert!((5..=5 + busy).contains(&allowed), "{allowed} allowed, {busy} busy");
}
for_stores!(the_first_calls_of_new_processes_are_counted as burst: folder, redis, cluster, postgres, pgbouncer);

fn many_keys_are_counted_although_they_take_longer_than_a_deadline(kind: Kind) {
    // PostgreSQL needs 48 round trips for these keys.
    let (store, keys) = (Store::start_away(kind, 25), Vec::from_iter((0..1_500).map(|number| number.to_string())));
    let handle = open_ready(&store.default_options(), "sliding 1/hour");
    let decisions = handle.check_many(&keys, 1).wait().unwrap();
    assert_eq!(allowed_by(&decisions, DecidedBy::Store), keys.len(), "{:?}", store.warnings(""));
    assert_eq!(handle.usage("1499").wait().unwrap()[0].used, 1);
}
for_stores!(many_keys_are_counted_although_they_take_longer_than_a_deadline as burst: redis, cluster, postgres);

fn a_short_pause_releases_nobody(kind: Kind) {
    let store = Store::start(kind);
    let handle = open_ready(&store.default_options(), "sliding 3/hour");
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
for_stores!(a_short_pause_releases_nobody as burst: redis, cluster, postgres, pgbouncer);
