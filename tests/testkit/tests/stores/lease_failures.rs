//! Leases when the store restarts or is down, and when the process exits.

use crate::concurrency::open;
use crate::store::{Kind, MINUTE, Store, named};
use crate::{assert_waits, for_stores, soon, until};
use ratelimit_any::{AcquireError, Concurrency, DecidedBy, Options};
use ratelimit_testkit::{free_port, redis::Server};
use std::process::{self, Command, Stdio};
use std::time::Duration;
use std::{env, thread};

fn stored_places(jobs: &Concurrency) -> Option<u32> {
    Some(jobs.handle().usage("ada").wait().ok()?[0].used)
}

#[test]
#[ignore = "needs redis"]
fn releases_that_miss_the_store_are_resent_after_its_restart() {
    let (store, port) = (Store::start(Kind::Memory), free_port());
    let start = || Server::start_at(port, "redis-server", &["--dir", store.folder.path().to_str().unwrap()]);
    let server = start();
    let jobs = open(&store.options().address(&server.url()), 3);
    let [failed, postponed, _kept] = [(); 3].map(|()| jobs.acquire("ada", MINUTE).wait().unwrap());
    assert_eq!(server.run("SAVE"), "+OK");
    drop(server);
    failed.release().wait();
    assert_eq!(store.warnings("releases are delayed").len(), 1);
    // These failures open the circuit breaker.
    (0..5).for_each(|_| assert_eq!(jobs.in_flight("ada").wait(), 2));
    drop(postponed);

    let _server = start();
    until(|| stored_places(&jobs) == Some(1));
    assert_eq!(store.warnings("may be lost"), [""; 0]);
}

for_stores!(a_denied_call_waits_through_a_failure: redis, postgres);
fn a_denied_call_waits_through_a_failure(kind: Kind) {
    let mut store = Store::start(kind);
    let jobs = open(&store.options(), 1);
    // Like the lease of another process, a reservation is not in the ledger.
    assert!(jobs.reserve("ada", "other").wait().unwrap().is_allowed());
    let mut waiter = jobs.acquire("ada", None);
    // After this round trip, the call's own denial has arrived.
    assert_eq!(jobs.in_flight("ada").wait(), 1);
    assert_waits(&mut waiter);

    store.server = None;
    until(|| {
        assert_waits(&mut waiter);
        !store.warnings("calls wait for it").is_empty()
    });
    store.start_server();
    assert_eq!(soon(waiter).unwrap().decision().limit, 1);
}

#[test]
fn a_call_that_the_store_never_denied_falls_back() {
    let url = format!("redis://127.0.0.1:{}", free_port());
    let jobs = Options::new().name("jobs").address(&url).on_warning(|_| {}).open_concurrency(1, None).unwrap();
    // One at its timeout, and one without a timeout.
    let first = soon(jobs.acquire("ada", Duration::from_millis(100))).unwrap();
    let second = soon(jobs.acquire("bob", None)).unwrap();
    assert_eq!([first.decision().decided_by, second.decision().decided_by], [DecidedBy::Local; 2]);
    assert!(matches!(jobs.try_acquire("ada").wait(), Err(AcquireError::Denied(_))));
}

#[test]
#[ignore = "needs redis"]
fn a_denied_request_is_checked_again_unless_this_process_fills_the_limit() {
    let server = Server::start("redis-server", &[]);
    let jobs = open(&named("jobs").address(&server.url()), 1);
    assert!(jobs.reserve("ada", "other").wait().unwrap().is_allowed());
    let _own = jobs.acquire("bob", MINUTE).wait().unwrap();
    let checks_of = |key: &str| {
        let before = server.number("cmdstat_evalsha:calls=");
        assert!(jobs.acquire_for_request(key).wait().is_err());
        server.number("cmdstat_evalsha:calls=") - before
    };
    assert_eq!((checks_of("ada"), checks_of("bob")), (2, 1));
}

for_stores!(an_exit_waits_for_the_release_of_a_dropped_lease: redis, postgres);
fn an_exit_waits_for_the_release_of_a_dropped_lease(kind: Kind) {
    let open_at = |url: &str| open(&named("exports").address(url), 1);
    if let Ok(url) = env::var("EXITING_HOLDER") {
        drop(open_at(&url).acquire("ada", MINUTE).wait().unwrap());
        process::exit(0);
    }
    let store = Store::start(kind);
    let jobs = open_at(&store.address);
    for _ in 0..5 {
        let mut child = Command::new(env::current_exe().unwrap());
        child.args(["--exact", thread::current().name().unwrap(), "--include-ignored"]).stdout(Stdio::null());
        assert!(child.env("EXITING_HOLDER", &store.address).status().unwrap().success());
        until(|| stored_places(&jobs) == Some(0));
    }
}
