//! `check_all` and `consume_all` take from several limiters or from none.

use crate::load::all;
use crate::store::{Kind, MINUTE, Store, named, open};
use crate::{assert_waits, for_stores, soon, until};
use ratelimit_any::{AsKey, CallError, Handle, Increment, OnStoreError, Options, WaitError, check_all, consume_all};
use ratelimit_core::KeyRef;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

fn part(handle: &Handle, cost: u64) -> (&Handle, KeyRef<'_>, u64) {
    (handle, "ada".as_key(), cost)
}

fn left(handle: &Handle) -> u32 {
    handle.remaining("ada").wait().unwrap()
}

#[test]
#[ignore = "needs redis"]
#[cfg(target_os = "linux")]
fn stores_can_be_mixed() {
    let stores = [Kind::Cluster, Kind::Memory, Kind::Redis, Kind::Folder].map(Store::start);
    for narrow in 0..=stores.len() {
        let mut handles: Vec<_> = stores.iter().map(|store| store.open("sliding 5/hour")).collect();
        handles.push(open(&Options::new(), "sliding 5/hour"));
        let mut parts: Vec<_> = handles.iter().map(|handle| part(handle, 1)).collect();
        parts[narrow].2 = 3;
        assert_eq!(check_all(&parts).wait().unwrap().decisions.len(), 5);
        assert_eq!(check_all(&parts).wait().unwrap().index, Some(narrow));
        assert!(parts.iter().all(|(handle, _, cost)| u64::from(left(handle)) == 5 - cost), "part {narrow} refused");
    }
}

fn two_handles_of_one_limit_are_the_same_counts(kind: Kind) {
    let store = Store::start(kind);
    let options = store.options();
    let [first, second] = [(); 2].map(|()| open(&options, "sliding 5/hour"));
    assert!(matches!(check_all(&[part(&first, 1), part(&second, 1)]).wait(), Err(CallError::Argument(_))));
}
for_stores!(two_handles_of_one_limit_are_the_same_counts by url);

fn a_call_that_is_dropped_gives_back(kind: Kind) {
    let (near, far) = (Store::start(kind), Store::start(Kind::Redis));
    let (first, second) = (near.open("sliding 5/hour"), far.open("sliding 5/hour"));
    far.signal("-STOP");
    let mut call = check_all(&[part(&first, 2), part(&second, 2)]);
    until(|| {
        assert_waits(&mut call);
        left(&first) == 3
    });
    drop(call);
    far.signal("-CONT");
    assert!(second.check("ada").wait().is_allowed());
    until(|| (left(&first), left(&second)) == (5, 4));
}
for_stores!(a_call_that_is_dropped_gives_back:
    memory = "needs redis", folder = "needs redis", redis, cluster = "needs redis", postgres, pgbouncer,
    swap = "needs redis");

fn consume_all_holds_nothing_while_it_waits(kind: Kind) {
    let store = Store::start(kind);
    let (requests, tokens) = (store.open("sliding 5/hour"), store.open("sliding 100/hour"));
    let held = tokens.check_cost("ada", 100).wait().unwrap();
    let parts = [part(&requests, 1), part(&tokens, 60)];
    let late = soon(consume_all(&parts, Some(MINUTE))).unwrap();
    assert_eq!((late.index, late.refusal.map(|made| made.timed_out), left(&requests)), (Some(1), Some(true), 5));

    let mut call = consume_all(&parts, None);
    until(|| {
        assert_waits(&mut call);
        left(&requests) == 5
    });
    tokens.settle("ada", &held, 10).wait().unwrap();
    assert_eq!(soon(call).unwrap().decisions.iter().map(|made| made.remaining).collect::<Vec<_>>(), [4, 30]);

    let call = consume_all(&parts, None);
    tokens.close();
    assert_eq!(soon(call).unwrap_err(), CallError::Wait(WaitError::Closed));
    until(|| left(&requests) == 4);
}
for_stores!(consume_all_holds_nothing_while_it_waits);

/// With one wait after the other, the calls would get their requests during the block and all be sent at its end.
fn consume_all_sends_no_more_than_either_limit_allows(kind: Kind) {
    let store = Store::start(kind);
    let (requests, tokens) = (store.open("sliding 10/50ms"), store.open("sliding 2500/200ms"));
    let end_ms = tokens.block("ada", 200).wait().unwrap().at_ms;
    let sent = all((0..37).map(|_| consume_all(&[part(&requests, 1), part(&tokens, 100)], Some(MINUTE))));
    for (part, most, window_ms) in [(0, 10, 50), (1, 25, 200)] {
        let mut times: Vec<_> = sent.iter().map(|got| got.as_ref().unwrap().decisions[part].at_ms).collect();
        times.sort_unstable();
        assert!(times.windows(most + 1).all(|run| run[most] - run[0] >= window_ms), "part {part}: {times:?}");
        // A first try can take its request just before the end, and its tokens just after.
        assert!(times[most] >= end_ms, "part {part} was taken before {end_ms}: {times:?}");
    }
}
for_stores!(consume_all_sends_no_more_than_either_limit_allows);

fn consume_all_never_locks_out(kind: Kind) {
    let store = Store::start(kind);
    let (free, strict) = (store.open("sliding 5/hour"), open(&store.options().lockout_ms(900_000), "sliding 5/hour"));
    let parts = [part(&free, 1), part(&strict, 3)];
    assert_eq!([(); 2].map(|()| soon(consume_all(&parts, Some(MINUTE))).unwrap().index), [None, Some(1)]);
    assert_eq!(left(&strict), 2);
}
for_stores!(consume_all_never_locks_out);

#[test]
#[ignore = "needs redis"]
fn a_part_whose_store_has_failed_follows_its_own_rule() {
    let mut store = Store::start(Kind::Redis);
    store.server = None;
    let [allow, local, deny] = [OnStoreError::Allow, OnStoreError::Local, OnStoreError::Deny]
        .map(|rule| open(&store.options().on_store_error(rule), "sliding 5/hour"));
    let own = open(&Options::new(), "sliding 5/hour");
    let parts = [&own, &allow, &local, &deny].map(|handle| part(handle, 2));
    let passed = check_all(&parts[..3]).wait().unwrap();
    assert_eq!(passed.decisions.iter().map(|made| made.degraded).collect::<Vec<_>>(), [false, true, true]);
    assert_eq!((check_all(&parts).wait().unwrap().index, left(&own), left(&local)), (Some(3), 3, 3));
}

#[test]
fn a_function_as_store_can_only_be_the_last_part() {
    let count = Arc::new(AtomicU64::new(4));
    let counter = Arc::clone(&count);
    let store = Increment::blocking(move |_| Ok::<_, String>(counter.fetch_add(1, Ordering::Relaxed) + 1));
    let function = open(&named("function-as-a-part").store(Arc::new(store)), "5/day");
    let own = open(&Options::new(), "sliding 5/hour");
    let first = Handle::start_check_all(&[part(&function, 1), part(&own, 1)], None).wait();
    assert!(matches!(first, Err(CallError::Unsupported(_))), "{first:?}");
    let start = |cost| Handle::start_check_all(&[part(&own, cost), part(&function, 1)], None);
    assert_eq!([(); 2].map(|()| start(1).wait().unwrap().index), [None, Some(1)]);
    assert_eq!((start(5).wait().unwrap().index, left(&own)), (Some(0), 4));
    assert_eq!(count.load(Ordering::Relaxed), 6);
}
