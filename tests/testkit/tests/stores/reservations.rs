//! Places under an ID of the user's.

use crate::concurrency::open;
use crate::store::{Kind, MINUTE, Store, named};
use crate::{assert_waits, for_stores, soon, until};
use ratelimit_any::{Concurrency, DecidedBy, Decision, OnStoreError, Options};
use ratelimit_core::ManualClock;
use ratelimit_testkit::redis::Server;

fn reserve(jobs: &Concurrency, key: &str, id: &str) -> Decision {
    let decision = jobs.reserve(key, id).wait().unwrap();
    assert!(!decision.degraded, "{decision:?}");
    decision
}

fn release(jobs: &Concurrency, key: &str, id: &str) {
    assert!(jobs.release(key, id).wait().unwrap());
}

for_stores!(a_reservation_counts_once_until_any_handle_releases_it:
    memory, redis, postgres, pgbouncer, swap, lossy_swap);
fn a_reservation_counts_once_until_any_handle_releases_it(kind: Kind) {
    let store = Store::start(kind);
    let options = store.options();
    let (jobs, other) = (open(&options, 2), open(&options, 2));
    for _ in 0..2 {
        let decision = reserve(&jobs, "ada", "run-1");
        assert_eq!((decision.is_allowed(), decision.limit, decision.remaining), (true, 2, 1));
    }
    let lease = jobs.acquire("ada", MINUTE).wait().unwrap();
    assert_eq!(reserve(&other, "ada", "run-2").retry_after_ms, Some(1_000));
    assert!(reserve(&other, "ada", "run-1").is_allowed(), "a full limit still renews");
    assert!(reserve(&other, "bob", "run-1").is_allowed());
    assert_eq!(reserve(&jobs.with_limit(0).unwrap(), "eve", "run-1").kind, ratelimit_any::Kind::ExceedsLimit);

    let mut waiter = jobs.acquire("ada", None);
    assert_waits(&mut waiter);
    for id in ["run-1", "run-1", "unknown"] {
        release(&other, "ada", id);
    }
    let _next = soon(waiter).unwrap();
    assert_eq!((jobs.in_flight("ada").wait(), jobs.in_flight("bob").wait()), (2, 1));

    drop(lease);
    until(|| reserve(&jobs, "ada", "run-1").is_allowed());
    if store.swap.is_none() {
        jobs.clear().wait().unwrap();
        assert_eq!((jobs.in_flight("ada").wait(), jobs.in_flight("bob").wait()), (0, 0));
    }
}

for_stores!(a_reservation_expires_unless_it_is_repeated: memory, redis, postgres, swap, lossy_swap);
fn a_reservation_expires_unless_it_is_repeated(kind: Kind) {
    let (store, clock) = (Store::start(kind), ManualClock::default());
    let jobs = open(&store.options().clock(clock.clone()), 1);
    for _ in 0..2 {
        assert!(reserve(&jobs, "ada", "run-1").is_allowed());
        clock.advance(3_599_999).unwrap();
        assert!(!reserve(&jobs, "ada", "run-2").is_allowed());
    }
    let mut waiter = jobs.acquire("ada", None);
    assert_waits(&mut waiter);
    clock.advance(1).unwrap();
    let _lease = soon(waiter).unwrap();
    release(&jobs, "ada", "run-1");
    assert_eq!(jobs.in_flight("ada").wait(), 1, "the late release has freed nobody else's place");
}

for_stores!(a_failed_store_denies_reservations_except_under_allow: redis, postgres);
fn a_failed_store_denies_reservations_except_under_allow(kind: Kind) {
    let mut store = Store::start(kind);
    let (jobs, allows) = (open(&store.options(), 1), open(&store.options().on_store_error(OnStoreError::Allow), 1));
    store.server = None;
    let denial = jobs.reserve("ada", "run-1").wait().unwrap();
    assert_eq!((denial.is_allowed(), denial.degraded, denial.decided_by), (false, true, DecidedBy::Nobody));
    assert!(!jobs.release("ada", "run-1").wait().unwrap());
    until(|| allows.reserve("ada", "run-1").wait().unwrap().is_allowed());
    assert!(!store.warnings("reservations are denied").is_empty());
}

for_stores!(a_store_without_ids_names_those_that_work: folder, cluster);
fn a_store_without_ids_names_those_that_work(kind: Kind) {
    let store = Store::start(kind);
    let jobs = open(&store.options(), 1);
    for error in [jobs.reserve("ada", "run-1").wait().unwrap_err(), jobs.release("ada", "run-1").wait().unwrap_err()] {
        assert!(error.to_string().ends_with("need Redis, PostgreSQL, a swap store, or a limit in memory"), "{error}");
    }
}

#[test]
fn reservations_in_memory_respect_the_cap_on_keys() {
    let jobs = open(&Options::new().max_identities(1), 1);
    assert!(reserve(&jobs, "ada", "run-1").is_allowed());
    assert_eq!(reserve(&jobs, "bob", "run-1").kind, ratelimit_any::Kind::Saturated);
}

/// Another version must find the reservation. The bytes are the start of a SHA-256, as `redis-keys.md` describes.
#[test]
#[ignore = "needs redis"]
fn the_stored_id_of_a_reservation_stays_the_same() {
    let server = Server::start("redis-server", &[]);
    let jobs = open(&named("jobs").address(&server.url()), 1);
    assert!(reserve(&jobs, "ada", "run-é").is_allowed());
    let keys = server.run("KEYS *{ada}");
    let script = "local all = table.concat(redis.call('HGETALL', KEYS[1])) \
        return (all:gsub('.', function(byte) return string.format('%02x', byte:byte()) end))";
    let stored = server.run(&format!("EVAL \"{script}\" 1 {}", keys.lines().last().unwrap()));
    assert!(stored.contains("6a12d0ef9e002f3125ebe7fe"), "{stored}");
}
