//! Concurrency limits.

use crate::store::{Kind, MINUTE, Store};
use crate::{assert_waits, for_stores, soon, until};
use ratelimit_any::{
    AcquireError, CallError, Concurrency, DecidedBy, Decision, Increment, OnStoreError, Options, WaitError,
};
use ratelimit_core::ManualClock;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};
use std::thread;
use std::time::Duration;

pub(crate) fn open(options: &Options, limit: u64) -> Concurrency {
    let jobs = options.open_concurrency(limit, Some(3_600_000)).unwrap();
    jobs.ready(MINUTE).wait().unwrap();
    jobs
}

#[track_caller]
fn denial(jobs: &Concurrency) -> Decision {
    let Err(AcquireError::Denied(denial)) = jobs.try_acquire("ada").wait() else { panic!("it was not denied") };
    denial
}

for_stores!(leases_conform: memory, folder, redis, cluster, postgres, swap, lossy_swap);
fn leases_conform(kind: Kind) {
    let store = Store::start(kind);
    handles_and_views_share_leases(&store.options());
    waiting_is_fifo_and_can_be_cancelled(&store.options());
    threads_never_exceed_the_limit(&store.options());
    if store.swap.is_none() {
        clearing_invalidates_leases(&store.options());
    }
    assert_eq!(store.warnings("log"), [""; 0]);
}

fn handles_and_views_share_leases(options: &Options) {
    let (jobs, other) = (open(options, 2), open(options, 2));
    let (first, second) = (jobs.try_acquire("ada").wait().unwrap(), other.try_acquire("ada").wait().unwrap());
    assert_eq!((first.decision().limit, first.decision().remaining, second.decision().remaining), (2, 1, 0));
    assert_eq!(denial(&jobs).retry_after_ms, Some(1_000));
    assert_eq!(denial(&jobs.with_limit(0).unwrap()).kind, ratelimit_any::Kind::ExceedsLimit);
    let third = jobs.with_limit(3).unwrap().try_acquire("ada").wait().unwrap();
    assert_eq!((jobs.in_flight("ada").wait(), jobs.in_flight("bob").wait()), (3, 0));
    first.release().wait();
    assert_eq!(jobs.in_flight("ada").wait(), 2);
    drop((second, third));
    until(|| jobs.in_flight("ada").wait() == 0);
    assert_eq!((jobs.stats().allowed, jobs.stats().denied), (2, 1));
}

fn waiting_is_fifo_and_can_be_cancelled(options: &Options) {
    let jobs = open(options, 1);
    let held = jobs.try_acquire("ada").wait().unwrap();
    let late = jobs.acquire("ada", Duration::from_millis(5)).wait();
    assert!(matches!(late, Err(AcquireError::Denied(Decision { timed_out: true, .. }))));
    let [cancelled, first, mut second] = [(); 3].map(|()| {
        let mut call = jobs.acquire("ada", None);
        // After this round trip, the call's own denial has arrived.
        assert_eq!(jobs.in_flight("ada").wait(), 1);
        assert_waits(&mut call);
        call
    });
    drop((cancelled, held));
    assert_waits(&mut second);
    let _held = soon(first).unwrap();
    jobs.close();
    assert_eq!(soon(second).unwrap_err(), AcquireError::Call(CallError::Wait(WaitError::Closed)));
}

fn threads_never_exceed_the_limit(options: &Options) {
    let (jobs, running) = (open(options, 2), AtomicU32::new(0));
    let job = || {
        let _lease = jobs.acquire("ada", MINUTE).wait().unwrap();
        assert!(running.fetch_add(1, SeqCst) < 2);
        thread::sleep(Duration::from_millis(1));
        running.fetch_sub(1, SeqCst);
    };
    thread::scope(|scope| (0..6).for_each(|_| drop(scope.spawn(|| (0..4).for_each(|_| job())))));
    until(|| jobs.in_flight("ada").wait() == 0);
}

fn clearing_invalidates_leases(options: &Options) {
    let jobs = open(options, 1);
    let old = jobs.try_acquire("ada").wait().unwrap();
    jobs.clear().wait().unwrap();
    let _new = jobs.try_acquire("ada").wait().unwrap();
    old.release().wait();
    assert_eq!(jobs.in_flight("ada").wait(), 1);
}

for_stores!(a_lease_returns_after_a_reset: folder, redis, cluster, postgres, swap);
fn a_lease_returns_after_a_reset(kind: Kind) {
    let store = Store::start(kind);
    let jobs = store.options().open_concurrency(1, Some(1_000)).unwrap();
    jobs.ready(MINUTE).wait().unwrap();
    let _lease = jobs.acquire("ada", MINUTE).wait().unwrap();
    for _ in 0..2 {
        let _ = jobs.handle().reset("ada").wait();
        until(|| jobs.in_flight("ada").wait() == 1);
    }
}

for_stores!(leases_follow_a_test_clock: memory, folder, redis, swap);
fn leases_follow_a_test_clock(kind: Kind) {
    let (store, clock) = (Store::start(kind), ManualClock::default());
    let jobs = open(&store.options().clock(clock.clone()), 1);
    let _lease = jobs.try_acquire("ada").wait().unwrap();
    let waiter = jobs.acquire("ada", 100 * MINUTE);
    clock.advance(7_200_000).unwrap();
    assert!(matches!(soon(waiter), Err(AcquireError::Denied(_))));
    until(|| kind == Kind::Memory || jobs.handle().usage("ada").wait().unwrap()[0].used == 1);
}

for_stores!(live_leases_decide_during_an_outage: redis, postgres);
fn live_leases_decide_during_an_outage(kind: Kind) {
    let mut store = Store::start(kind);
    let options = store.options();
    let jobs = open(&options, 1);
    let [allows, denies] =
        [OnStoreError::Allow, OnStoreError::Deny].map(|rule| open(&options.clone().on_store_error(rule), 1));
    let held = jobs.try_acquire("ada").wait().unwrap();
    assert_eq!(denial(&jobs).decided_by, DecidedBy::Store);
    store.server = None;
    assert_eq!((denial(&jobs).decided_by, jobs.in_flight("ada").wait()), (DecidedBy::Local, 1));
    until(|| allows.try_acquire("ada").wait().is_ok());
    assert_eq!(denial(&allows.with_limit(0).unwrap()).kind, ratelimit_any::Kind::ExceedsLimit);
    drop(held);
    assert_eq!(denial(&denies).decided_by, DecidedBy::Nobody);
    assert!(jobs.try_acquire("ada").wait().unwrap().decision().degraded);
    assert!(!store.warnings("this process counts alone").is_empty());
}

#[test]
fn limits_without_a_store_share_counters_only_with_their_views() {
    let (private, memory) = (Options::new().name("jobs"), Options::new().name("jobs").address("memory://"));
    let shares = |one: &Concurrency, other: &Concurrency| one.handle().shares_counters(other.handle());
    let (jobs, stored) = (open(&private, 1), open(&memory, 1));
    assert!(shares(&jobs, &jobs.with_limit(2).unwrap()) && shares(&stored, &open(&memory, 2)));
    assert!(!shares(&jobs, &open(&private, 1)) && !shares(&jobs, &stored) && !shares(&stored, &jobs));
}

#[test]
fn a_degraded_cluster_counts_the_leases_of_all_processes() {
    let store = Store::start(Kind::Cluster);
    let jobs = open(&store.options(), 2);
    let own = jobs.try_acquire("ada").wait().unwrap();
    store.signal("-KILL");
    until(|| jobs.handle().peek("ada").wait().is_ok_and(|peek| peek.degraded && peek.decided_by == DecidedBy::Store));
    // The lease of another process is a grant that this one's ledger does not have.
    assert!(jobs.handle().check("ada").wait().is_allowed() && jobs.handle().usage("ada").wait().is_err());
    assert_eq!((jobs.in_flight("ada").wait(), denial(&jobs).decided_by), (2, DecidedBy::Store));
    own.release().wait();
    assert_eq!(jobs.in_flight("ada").wait(), 1);
}

#[test]
fn keys_and_waiters_are_bounded() {
    let jobs = open(&Options::new().max_identities(1).max_waiters(1), 1);
    let (_held, _waiter) = (jobs.try_acquire("bob").wait().unwrap(), jobs.acquire("bob", None));
    assert_eq!(denial(&jobs).kind, ratelimit_any::Kind::Saturated);
    assert_eq!(soon(jobs.acquire("bob", None)).unwrap_err().to_string(), "too many calls wait: max_waiters is 1");
}

#[test]
fn invalid_options_are_named() {
    let error = |options: Options, limit, lease_ms| options.open_concurrency(limit, lease_ms).unwrap_err().to_string();
    assert_eq!(error(Options::new(), 1_001, None), "limit is 1001, must be an integer from 0 to 1000");
    assert_eq!(error(Options::new(), 1, Some(999)), "lease_ms is 999, must be an integer from 1000 to 86400000");
    assert!(error(Options::new().lockout_ms(1), 1, None).starts_with("lockout_ms does not apply"));
    let function = Options::new().name("jobs").store(Arc::new(Increment::blocking(|_| Ok::<_, String>(1))));
    assert_eq!(error(function, 1, None), ratelimit_core::concurrency::UNSUPPORTED_STORE);
}
