//! Views, settlements and blocks meet waiters, remembered refusals and stores that fail.

use crate::load::all;
use crate::store::{Kind, MINUTE, Store, named, open, open_ready};
use crate::{assert_waits, for_stores, soon, until, until_asleep};
use ratelimit_any::{CallError, DecidedBy, Increment, OnStoreError};
use ratelimit_core::{AsKey, ManualClock};
use std::sync::Arc;
use std::time::Duration;

const HOUR_MS: u64 = 3_600_000;

fn waiters_keep_their_views_and_wake_at_a_settlement(kind: Kind) {
    let store = Store::start(kind);
    let handle = store.open("sliding 10/hour");
    let held = [(); 2].map(|()| handle.check_cost("ada", 4).wait().unwrap());
    let mut low = handle.with_limits("sliding 3/hour").unwrap().consume("ada", 2, None);
    let mut high = handle.with_limits("sliding 50/hour").unwrap().consume("ada", 20, None);
    for (held, cost, change) in [(held[0], 0, -4), (held[1], 1, -3)] {
        assert_waits(&mut low);
        assert_waits(&mut high);
        assert_eq!(handle.settle("ada", &held, cost).wait(), Ok(change));
    }
    let made = [low, high].map(|call| soon(call).unwrap());
    assert_eq!(made.map(|made| (made.is_allowed(), made.limit, made.remaining)), [(true, 3, 0), (true, 50, 27)]);
    assert_eq!(handle.stats().allowed, 4);
}
for_stores!(waiters_keep_their_views_and_wake_at_a_settlement);

fn a_remembered_refusal_answers_only_while_it_is_true(kind: Kind) {
    let store = Store::start(kind);
    let handle = open_ready(&store.options().refusal_memory(MINUTE), "sliding 5/hour; sliding 5/day");
    let check = |limits| handle.with_limits(limits).unwrap().check("ada").wait();
    let held = handle.check_cost("ada", 5).wait().unwrap();
    assert!(!handle.check("ada").wait().is_allowed());
    assert_eq!(check("sliding 9/hour; sliding 4/day").limit, 4);
    assert!(check("sliding 9/hour; sliding 6/day").is_allowed());

    assert!(!handle.check("ada").wait().is_allowed());
    let view = handle.with_limits("sliding 7/hour; sliding 7/day").unwrap();
    assert_eq!(view.settle("ada", &held, 3).wait(), Ok(-2));
    assert_eq!([(); 2].map(|()| handle.check("ada").wait().is_allowed()), [true, false]);

    let _ = view.block("ada", 100 * HOUR_MS).wait().unwrap();
    let blocked = handle.check("ada").wait();
    assert!(blocked.blocked && blocked.retry_after_ms > Some(99 * HOUR_MS), "{blocked:?}");
}
for_stores!(a_remembered_refusal_answers_only_while_it_is_true);

fn calls_at_once_are_each_judged_by_their_own_view(kind: Kind) {
    let store = Store::start(kind);
    let handle = store.open("sliding 5/hour");
    let views = [handle.clone(), handle.with_limits("sliding 30/hour").unwrap()];
    let made = all((0..80).map(|call| views[call % 2].check("ada")));
    assert!(made.chunks(2).all(|pair| (pair[0].limit, pair[1].limit) == (5, 30)));
    assert_eq!(made.iter().filter(|made| made.is_allowed()).count(), 30);
}
for_stores!(calls_at_once_are_each_judged_by_their_own_view);

fn a_view_of_zero_still_gives_back_and_resets(kind: Kind) {
    let store = Store::start(kind);
    let handle = store.open("sliding 5/hour");
    let (held, suspended) =
        (handle.check_cost("ada", 5).wait().unwrap(), handle.with_limits("sliding 0/hour").unwrap());
    assert_eq!((suspended.settle("ada", &held, 2).wait(), handle.remaining("ada").wait()), (Ok(-3), Ok(3)));
    assert_eq!((suspended.reset("ada").wait(), handle.remaining("ada").wait()), (Ok(true), Ok(5)));
}
for_stores!(a_view_of_zero_still_gives_back_and_resets);

fn a_waiter_meets_a_block(kind: Kind) {
    let (store, clock) = (Store::start(kind), ManualClock::default());
    let handle = open_ready(&store.options().clock(clock.clone()), "sliding 1/hour");
    assert!(handle.check("ada").wait().is_allowed());
    let mut waiter = handle.wait("ada".as_key(), 1, None);
    until_asleep(&mut waiter);
    let _ = handle.block("ada", 3 * HOUR_MS).wait().unwrap();
    clock.set(HOUR_MS).unwrap();
    until_asleep(&mut waiter);
    clock.set(3 * HOUR_MS).unwrap();
    assert_eq!(soon(waiter.into()).map(|made| (made.is_allowed(), made.at_ms)), Ok((true, 3 * HOUR_MS)));
}
for_stores!(a_waiter_meets_a_block);

fn checks_lock_out_and_waiters_do_not(kind: Kind) {
    let store = Store::start(kind);
    let options = store.options();
    let handle = open_ready(&options.clone().lockout_ms(9 * HOUR_MS), "sliding 1/hour");
    let lenient = open(&options, "sliding 1/hour");
    let is_blocked = |key| lenient.with_limits("sliding 9/hour").unwrap().peek(key).wait().unwrap().blocked;
    assert!(handle.check("ada").wait().is_allowed());
    assert!(handle.consume("ada", 1, Some(MINUTE)).wait().unwrap().timed_out);
    assert_waits(&mut handle.consume("ada", 1, None));
    assert!(!lenient.check("ada").wait().is_allowed() && !is_blocked("ada"));
    assert!(handle.check("ada").wait().blocked && is_blocked("ada"), "also if the refusal was remembered");

    let batch = handle.start_many(&["bob"; 3], 1, None).wait().unwrap();
    assert_eq!(batch.iter().map(|made| made.blocked).collect::<Vec<_>>(), [false, true, true]);
    assert!(is_blocked("bob"));
}
for_stores!(checks_lock_out_and_waiters_do_not);

#[test]
#[ignore = "needs redis"]
fn without_the_store_the_local_limiter_keeps_views_costs_and_blocks() {
    let mut store = Store::start(Kind::Redis);
    let handle = open(&store.options().on_store_error(OnStoreError::Local).lockout_ms(9 * HOUR_MS), "sliding 5/hour");
    store.server = None;
    let view = handle.with_limits("sliding 9/hour").unwrap();
    let held = view.charge("ada", 7).wait().unwrap();
    assert_eq!((held.degraded, held.decided_by, held.remaining), (true, DecidedBy::Local, 2));
    assert_eq!(handle.settle("ada", &held, 4).wait(), Ok(-3));
    assert_eq!(handle.settle("ada", &handle.check("ada").wait(), 3).wait(), Ok(2));
    assert_eq!(view.remaining("ada").wait(), Ok(2));
    assert!(handle.check("ada").wait().blocked && view.check("ada").wait().blocked);
    assert!(handle.block("bob", HOUR_MS).wait().unwrap().degraded && handle.check("bob").wait().blocked);
}

#[test]
#[ignore = "needs redis"]
fn charges_and_blocks_that_miss_the_store_reach_the_fallback_and_are_resent() {
    for rule in [OnStoreError::Allow, OnStoreError::Deny] {
        let mut store = Store::start(Kind::Redis);
        store.server = None;
        let handle = open(&store.options().on_store_error(rule), "sliding 5/hour");
        let fails_open = rule == OnStoreError::Allow;
        let [charged, blocked] =
            [handle.charge("ada", 9), handle.block("eve", HOUR_MS)].map(|call| call.wait().unwrap());
        assert_eq!(charged.decided_by, DecidedBy::Local);
        assert_eq!((blocked.degraded, blocked.decided_by, blocked.blocked), (true, DecidedBy::Local, true));
        assert!(!store.warnings("cannot be used, so charges and blocks may be lost").is_empty());
        for key in ["ada", "eve"] {
            assert!(
                handle.consume(key, 1, Some(Duration::from_millis(20))).wait().unwrap().timed_out,
                "{rule:?} {key}"
            );
        }
        let uncounted = handle.with_limits("sliding 9/hour").unwrap().check_cost("eve", 7).wait().unwrap();
        assert_eq!((uncounted.is_allowed(), uncounted.limit, uncounted.decided_by), (fails_open, 9, DecidedBy::Nobody));

        store.start_server();
        // Another spelling of the URL shares nothing with the first handle, which makes no further call.
        let options = store.options().name(handle.name()).address(&format!("{}/0", store.address));
        let other = open(&options, "sliding 5/hour");
        until(|| other.peek("eve").wait().unwrap().blocked);
        assert!(other.peek("eve").wait().unwrap().retry_after_ms < Some(HOUR_MS));
        until(|| other.usage("ada").wait().unwrap()[0].used == 9);
        assert_eq!(handle.settle("bob", &uncounted, 2).wait(), Ok(2), "nobody had counted the estimate");
        assert_eq!(handle.remaining("bob").wait(), Ok(3));
    }
}

#[test]
fn a_function_as_store_has_views_but_no_costs_and_blocks() {
    let handle =
        open(&named("function-with-views").store(Arc::new(Increment::blocking(|_| Ok::<_, String>(7)))), "5/day");
    let made = handle.with_limits("9/day").unwrap().check("ada").wait();
    assert_eq!((made.is_allowed(), made.limit, made.remaining), (true, 9, 2));
    assert!(matches!(handle.charge("ada", 1).wait(), Err(CallError::Unsupported(_))));
    assert!(matches!(handle.block("ada", 1).wait(), Err(CallError::Unsupported(_))));
    assert!(matches!(handle.settle("ada", &made, 0).wait(), Err(CallError::Unsupported(_))));
}
