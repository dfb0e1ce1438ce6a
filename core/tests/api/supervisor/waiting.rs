//! Calls that wait keep their pace and their order.

use super::world::{World, done, sleeps};
use ratelimit_core::DecidedBy::Store;
use ratelimit_core::driver::OnFailure::Allow;
use ratelimit_core::driver::{Failure, Member, Transport};
use ratelimit_core::{AsKey, Clock, Config, Limiter, Policy};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Wake, Waker};
use std::time::Duration;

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
    let _ = done(&mut first);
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
    let _ = world.checked("ada", 1);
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
    let _ = world.checked("ada", 5);
    let mut first = world.wait(1, HOUR_MS);
    world.answer_all();
    assert_eq!(sleeps(&mut first), 60_000);
    let mut others: Vec<_> = (0..20).map(|_| world.wait(1, HOUR_MS)).collect();
    assert!(done(&mut world.wait(2, 59_999)).timed_out, "its wait is known to be too long");
    assert_eq!(world.open(), 0);
    world.advance(60_000);
    sleeps(&mut first);
    world.answer_all();
    let _ = done(&mut first);
    others.iter_mut().for_each(|call| _ = sleeps(call));
    assert_eq!(world.open(), 4);
}

#[test]
fn a_clock_that_moves_during_a_try_in_memory_does_not_delay_the_next_one() {
    // The clock jumps after each of its readings in turn. A permit is free from then on.
    for jumps_after in 1..6 {
        let reads = AtomicU64::new(0);
        let clock = Clock::from_fn(move || if reads.fetch_add(1, Ordering::Relaxed) < jumps_after { 0 } else { 1_000 });
        let policies = Policy::parse_stack("bucket 1 + 1/second").unwrap();
        let limiter = Limiter::from_config(Config::with_clock(&*policies, clock)).unwrap();
        assert!(limiter.check_at("ada", 0, 1).unwrap().is_allowed());
        let mut call = Member::Memory(Arc::new(limiter)).wait("ada".as_key(), 1, Some(Duration::from_secs(1)));
        let decision = (0..10).find_map(|_| call.poll(Waker::noop()).into_result().ok());
        assert!(decision.is_some_and(|decision| decision.unwrap().is_allowed()), "after {jumps_after} readings");
    }
}

#[test]
fn in_an_outage_a_call_gives_up_by_the_true_wait() {
    let world = World::new("sliding 1/day", Allow);
    let _ = [world.checked("ada", 1), world.checked("ada", 1)];
    world.advance(5_000);
    world.lose_connections(5);
    let made = done(&mut world.wait(1, HOUR_MS));
    assert_eq!((made.timed_out, made.retry_after_ms), (true, Some(60_000)));
}

#[test]
fn a_call_behind_a_try_gives_up_only_when_that_is_denied() {
    for is_reset in [true, false] {
        let world = World::new("sliding 3/hour", Allow);
        let _ = [world.checked("ada", 3), world.checked("ada", 1)];
        world.advance(5_000);
        if is_reset {
            world.server.counts.reset("ada");
        }
        let (mut first, mut second) = (world.wait(1, 2 * HOUR_MS), world.wait(2, 30_000));
        let woken = Arc::new(Woken::default());
        assert!(second.poll(&Arc::clone(&woken).into()).into_result().is_err());
        world.answer_all();
        let _ = first.poll(Waker::noop());
        assert_eq!(woken.0.load(Ordering::Relaxed), 1);
        if is_reset {
            sleeps(&mut second);
            world.answer_all();
        }
        assert_eq!(done(&mut second).is_allowed(), is_reset);
    }
}

#[derive(Default)]
struct Woken(AtomicU64);

impl Wake for Woken {
    fn wake(self: Arc<Woken>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

#[test]
fn a_long_wait_notices_within_a_minute_that_the_store_would_allow_it() {
    let world = World::new("sliding 1/day", Allow);
    assert!(world.checked("ada", 1).is_allowed());
    let mut call = world.wait(1, 48 * HOUR_MS);
    world.answer_all();
    assert_eq!(sleeps(&mut call), 60_000);
    world.server.counts.reset("ada");
    world.advance(60_000);
    sleeps(&mut call);
    world.answer_all();
    assert!(done(&mut call).is_allowed());
}
