//! How the line of waiters moves, and how processes share a place.

use super::link::Request;
use super::task::Driven;
use super::world::{ANONYMOUS, CLIENT, KEY, LEASE_MS, PLAIN, SERVER, Setup, World};
use crate::random::Random;
use crate::seeds;
use std::time::Duration;

#[test]
fn a_queue_drains_although_calls_arrive_faster_than_round_trips() {
    let mut world = World::plain(&[CLIENT]);
    (0..51).for_each(|_| world.acquire(0, 50, 60_000, 50));
    for _ in 0..100 {
        world.tick();
        (0..2).for_each(|_| world.acquire(0, 50, 60_000, 50));
    }
    // It would be denied if any call still waited.
    world.acquire(0, 50, 0, 50);
    world.run_for(20);
    assert_eq!(world.processes[0].granted, 252);
}

#[test]
fn waiters_that_check_together_are_served_in_order() {
    seeds::run(0..12_u64, |seed| {
        let kinds = if seed % 3 == 0 { [ANONYMOUS; 3] } else { [CLIENT, SERVER, CLIENT] };
        let mut world = World::new(Random(seed), Setup { reorders: seed % 2 == 1, ..PLAIN }, &kinds);
        for call in 0..150 {
            let timeout_ms = world.random.pick(&[300, 60_000, 60_000]);
            world.acquire(call % 3, 12, timeout_ms, 60);
        }
        for tick in 0..300 {
            world.tick();
            if world.random.one_in(3) {
                world.cancel(tick % 3);
                world.acquire(tick % 3, 12, 60_000, 60);
            }
        }
        world.run_for(1_000);
        assert_eq!(world.used(), 0);
    });
}

#[test]
fn the_first_waiter_takes_a_later_grant_unless_it_is_expired_or_cancelled() {
    for (stall_ms, cancels, is_granted) in [(20, false, true), (20, true, false), (LEASE_MS, false, false)] {
        let mut world = World::plain(&[CLIENT]);
        world.has_unknown_calls = true;
        world.acquire(0, 1, 0, 60_000);
        world.run_for(20);
        // The place becomes free between their checks.
        let mut first = Driven::new(world.processes[0].places.acquire(KEY, None));
        world.processes[0].holders.clear();
        world.clock.advance(10).unwrap();
        let mut second = Driven::new(world.processes[0].places.acquire(KEY, None));
        world.run_for(20);
        assert!(first.run(0).is_none() && second.run(0).is_none() && world.used() == 1);
        let _second = (!cancels).then_some(second);
        world.run_for(stall_ms);
        assert_eq!((first.run(0).is_some(), world.used()), (is_granted, is_granted.into()));
    }
}

#[test]
fn a_call_that_does_not_wait_takes_no_place_from_a_waiter() {
    let mut world = World::plain(&[CLIENT]);
    (0..2).for_each(|_| world.acquire(0, 1, 60_000, 60_000));
    world.run_for(100);
    world.processes[0].holders.clear();
    let mut call = Driven::new(world.processes[0].places.acquire(KEY, Some(Duration::ZERO)));
    assert!(matches!(call.run(0), Some(Ok(Err(_)))));
}

#[test]
fn the_pause_does_not_grow_in_a_queue_that_moves() {
    let mut world = World::plain(&[CLIENT]);
    (0..100).for_each(|_| world.acquire(0, 1, 60_000, 100));
    world.run_for(100 * (100 + 70));
    assert_eq!(world.processes[0].granted, 100);
}

#[test]
fn processes_take_turns() {
    let mut world = World::plain(&[CLIENT; 4]);
    (0..400).for_each(|call| world.acquire(call % 4, 1, 60_000, 50));
    world.run_for(10_000);
    let granted: Vec<_> = world.processes.iter().map(|process| process.granted).collect();
    assert!(granted.iter().all(|count| *count >= 10), "{granted:?}");
}

#[test]
fn a_worker_in_a_loop_lets_another_process_in() {
    let mut world = World::plain(&[CLIENT; 2]);
    world.acquire(0, 1, 60_000, 60_000);
    world.tick();
    world.acquire(1, 1, 60_000, 0);
    for _ in 0..40 {
        world.run_for(1_000);
        world.processes[0].holders.clear();
        world.acquire(0, 1, 60_000, 60_000);
    }
    assert_eq!(world.processes[1].granted, 1);
}

#[test]
fn short_jobs_in_a_loop_leave_the_place_free_at_times() {
    let mut world = World::plain(&[CLIENT]);
    let run_job = |_: &u32| {
        let mut call = Driven::new(world.processes[0].places.acquire(KEY, None));
        for Request { command, view, sender } in world.processes[0].link().outbox.drain(..) {
            sender.unwrap().send(Ok(world.store.execute(&view, command, false)));
        }
        let lease = call.run(0);
        world.clock.advance(2).unwrap();
        lease.is_some()
    };
    assert_eq!((0..100).take_while(run_job).count(), 5);
}

#[test]
fn a_release_during_a_poll_is_followed_by_another_poll() {
    let mut world = World::plain(&[CLIENT]);
    // Each job ends while the next waiter's poll is in flight, so each takes two round trips and a tick.
    (0..100).for_each(|_| world.acquire(0, 1, 60_000, 0));
    world.run_for(100 * (2 * 20 + 10));
    assert_eq!(world.processes[0].granted, 100);
}
