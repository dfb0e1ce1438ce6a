//! Calls that wait keep their pace and their order.

use crate::world::{World, done, sleeps};
use ratelimit_core::DecidedBy::Store;
use ratelimit_core::driver::OnFailure::Allow;
use ratelimit_core::driver::{Failure, Transport};

const HOUR_MS: u64 = 3_600_000;

#[test]
fn a_call_goes_on_waiting_while_the_store_is_busy() {
    let world = World::new("sliding 2/hour", Allow);
    world.server.health.set_busy(true);
    let mut call = world.wait(1, HOUR_MS);
    (0..5).for_each(|_| world.advance(sleeps(&mut call)));
    assert_eq!(world.open(), 1, "it waits for the same answer");
    world.answer(0, Some(Failure::Busy("out of memory".into())));
    world.advance(sleeps(&mut call));
    sleeps(&mut call);
    world.answer_all();
    assert_eq!(done(&mut call).decided_by, Store);
}

#[test]
fn a_call_waits_for_the_late_reply_of_a_slow_store() {
    let world = World::over(Transport::UnknownShards, "sliding 2/hour", Allow);
    let mut first = world.check("eve", 1);
    world.advance(1_300);
    done(&mut first);
    world.answer_all();
    let mut call = world.wait(1, HOUR_MS);
    (0..4).for_each(|_| world.advance(sleeps(&mut call)));
    assert_eq!(world.open(), 1, "a retry would time out too");
    world.answer_all();
    assert_eq!(done(&mut call).decided_by, Store);
}

#[test]
fn a_try_may_finish_after_the_timeout_but_none_starts() {
    let world = World::new("sliding 9/hour", Allow);
    world.server.health.set_busy(true);
    let [mut answered, mut silent, mut behind] = [1, 1, 2].map(|cost| world.wait(cost, 200));
    world.advance(1_199);
    world.answer(0, None);
    assert!(done(&mut answered).is_allowed());
    assert_eq!(sleeps(&mut silent), 1);
    world.advance(1);
    assert!(done(&mut silent).timed_out && done(&mut behind).timed_out);
    world.answer_all();
    assert_eq!((world.server.counts.stats().allowed, world.server.counts.remaining("ada")), (2, 8));
}

#[test]
fn equal_costs_are_sent_together_and_a_grant_goes_to_the_first() {
    let world = World::new("sliding 2/minute", Allow);
    world.checked("ada", 1);
    let [mut first, mut second, _other_cost, _behind_it] = [1, 1, 2, 1].map(|cost| world.wait(cost, HOUR_MS));
    assert_eq!(world.open(), 2);
    world.answer(1, None);
    world.answer(0, None);
    sleeps(&mut second);
    assert!(done(&mut first).is_allowed());
    sleeps(&mut second);
}

#[test]
fn after_a_refusal_joining_sends_nothing_and_a_grant_shows_how_many_follow() {
    let world = World::new("5/minute", Allow);
    world.checked("ada", 5);
    let mut first = world.wait(1, HOUR_MS);
    world.answer_all();
    assert_eq!(sleeps(&mut first), 60_000);
    let mut others: Vec<_> = (0..20).map(|_| world.wait(1, HOUR_MS)).collect();
    assert!(done(&mut world.wait(2, 59_999)).timed_out, "its wait is known to be too long");
    assert_eq!(world.open(), 0);
    world.advance(60_000);
    sleeps(&mut first);
    world.answer_all();
    done(&mut first);
    others.iter_mut().for_each(|call| _ = sleeps(call));
    assert_eq!(world.open(), 4);
}
