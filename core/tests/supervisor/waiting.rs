//! Calls that wait keep their pace and their order.

use crate::world::{Check, World, done, sleeps};
use ratelimit_core::DecidedBy::{Local, Store};
use ratelimit_core::driver::OnFailure::{Allow, Deny};
use ratelimit_core::driver::{Failure, Step};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Wake;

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
fn this_process_keeps_the_pace_of_a_failed_store() {
    let world = World::new("sliding 1/second", Allow);
    world.lose_connections(5);
    assert_eq!(done(&mut world.wait(1, HOUR_MS)).decided_by, Local);
    assert_eq!(sleeps(&mut world.wait(1, HOUR_MS)), 1_000);
    assert!(done(&mut world.wait(1, 0)).is_allowed(), "with a timeout of 0 it is a check");
    assert_eq!(world.handle.stats().failed, 2);
}

#[test]
fn under_deny_a_call_waits_for_the_store() {
    let world = World::new("sliding 1/second", Deny);
    world.lose_connections(5);
    let mut call = world.wait(1, HOUR_MS);
    (0..100).for_each(|_| world.advance(sleeps(&mut call)));
    world.server.health.answered(world.clock.now_ms(), false);
    sleeps(&mut call);
    world.answer_all();
    assert!(done(&mut call).is_allowed());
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

/// When a call has to be polled.
#[derive(Default)]
struct Due(AtomicU64);

impl Wake for Due {
    fn wake(self: Arc<Due>) {
        self.0.store(0, Ordering::Relaxed);
    }
}

#[test]
fn in_any_order_of_events_callers_pass_in_their_order_and_the_store_holds_their_grants() {
    for mut seed in 0..300_u64 {
        let mut random = |below: usize| {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            usize::try_from(seed >> 40).unwrap() % below
        };
        let world = World::new("sliding 4/50ms; 100000/day", Deny);
        let (mut calls, mut granted) = (Vec::<(Check, Arc<Due>)>::new(), 0);
        for step in 0.. {
            // A lost wake-up would show here.
            assert!(step < 100_000, "{} calls are left", calls.len());
            let now_ms = world.clock.now_ms();
            match random(20) {
                0..=2 if step < 200 => {
                    calls.push((world.wait(if random(5) == 0 { 2 } else { 1 }, HOUR_MS), Arc::default()))
                }
                _ if calls.is_empty() && step >= 200 => break,
                3 if step < 200 && !calls.is_empty() => drop(calls.remove(random(calls.len()))),
                4..=7 if world.open() > 0 => world.answer(random(world.open()), None),
                8..=9 => world.advance(10),
                _ => {
                    let due: Vec<_> =
                        (0..calls.len()).filter(|at| calls[*at].1.0.load(Ordering::Relaxed) <= now_ms).collect();
                    let Some(&at) = due.get(random(due.len().max(1))) else { continue };
                    let (call, due) = &mut calls[at];
                    due.0.store(u64::MAX, Ordering::Relaxed);
                    match call.poll(&Arc::clone(due).into()) {
                        Step::Done(Ok(decision)) if decision.is_allowed() && at == 0 => {
                            granted += decision.cost;
                            drop(calls.remove(0));
                        }
                        Step::Sleep(Some(wait_ms)) => _ = due.0.fetch_min(now_ms + wait_ms, Ordering::Relaxed),
                        other => panic!("caller {at}: {other:?}"),
                    }
                }
            }
        }
        world.answer_all();
        // Only the second policy of a saved limiter is restored here, so it shows what the store holds.
        let config = "100000/day".parse::<ratelimit_core::Config>().unwrap().clock(world.clock.clone());
        let day = ratelimit_core::Limiter::from_config(config).unwrap();
        day.restore(&world.server.counts.save()).unwrap();
        assert_eq!(100_000 - day.remaining("ada"), granted);
        assert!(world.handle.queue().is_idle());
    }
}
