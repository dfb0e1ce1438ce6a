//! Concurrency limits on virtual time: seeded runs, and what a limit costs in round trips and timers.

mod store;
mod world;

use crate::variable;
use ratelimit_core::driver::Health;
use std::panic::catch_unwind;
use std::sync::Arc;
use std::time::Duration;
use store::{Driven, Link};
use world::{KEY, LEASE_MS, PROCESS_ID, World};

fn simulate(seed: u64) {
    let is_in_memory = seed.is_multiple_of(5);
    let count = if is_in_memory { 1 } else { 3 };
    let mut world = World::new(seed, count, is_in_memory);
    world.renews_alone = world.random.one_in(3);
    world.reorders = seed % 2 == 1;
    let limits = world.random.pick(&[[1, 1], [3, 3], [2, 5]]);
    let (call_ticks, fault_ticks) = (world.random.pick(&[8, 40]), world.random.pick(&[300, 1_500]));
    for _ in 0..1_500 {
        let (index, limit) = (world.random.index(count), world.random.pick(&limits));
        if world.random.one_in(call_ticks) {
            let timeout_ms = world.random.pick(&[0, 0, 100, 2_000, 7_000]);
            // Some jobs end during their first renewal.
            let hold_ms = world.random.pick(&[0, 100, LEASE_MS / 3 - 40, 2 * LEASE_MS]) + world.random.below(80);
            world.acquire(index, limit, timeout_ms, hold_ms);
        }
        if world.random.one_in(60) {
            world.cancel(index);
        }
        if !is_in_memory && world.random.one_in(fault_ticks) {
            world.inject_fault(index);
        }
        world.tick();
    }
    world.run_for(18_000);
    assert_eq!(world.used(), 0, "a place is lost at the end");
    assert!(world.processes.iter().all(|process| process.background.is_empty()), "a timer outlives the leases");
}

#[test]
fn seeded_runs_keep_the_limit_and_lose_no_place() {
    let seeds = variable("RATELIMIT_SEED").map_or(0..variable("LEASE_SEEDS").unwrap_or(60), |seed| seed..seed + 1);
    let failed: Vec<_> = seeds.filter(|seed| catch_unwind(|| simulate(*seed)).is_err()).take(10).collect();
    assert!(failed.is_empty(), "replay with RATELIMIT_SEED, one of {failed:?}");
}

#[test]
fn a_call_beside_the_first_probe_after_an_outage_may_be_degraded() {
    simulate(6_566);
}

fn sent(world: &World) -> usize {
    world.processes[0].link.lock().unwrap().sent
}

#[test]
fn a_short_job_takes_two_requests() {
    let mut world = World::new(0, 1, false);
    world.acquire(0, 1, 5_000, 100);
    world.run_for(LEASE_MS);
    assert_eq!((sent(&world), world.used()), (2, 0));
}

#[test]
fn all_leases_share_one_timer() {
    let mut world = World::new(0, 1, false);
    (0..1_000).for_each(|_| world.acquire(0, 1_000, 0, 60_000));
    world.run_for(LEASE_MS + 500);
    assert_eq!((world.used(), world.processes[0].background.len(), sent(&world)), (1_000, 1, 7_000));
}

#[test]
fn postponed_releases_share_one_timer() {
    for leases in [1, 1_000] {
        let (mut world, health) = (World::new(0, 1, false), Arc::<Health>::default());
        world.processes[0] = world.new_process(Link { health: Some(Arc::clone(&health)), ..Link::default() });
        world.orphans_until_ms = u64::MAX;
        (0..leases).for_each(|_| world.acquire(0, 1_000, 0, 60_000));
        world.run_for(20);
        (0..5).for_each(|_| health.failed(world.clock.now_ms(), &"down"));
        world.processes[0].holders.clear();
        world.run_for(20);
        // The probe has two: its deadline and its pause.
        assert_eq!(world.processes[0].link.lock().unwrap().sleeps_ms.len(), 3);
    }
}

#[test]
fn only_the_first_waiter_polls_and_its_pause_does_not_grow() {
    let mut world = World::new(0, 2, false);
    world.acquire(1, 1, 0, 60_000);
    world.tick();
    (0..20).for_each(|_| world.acquire(0, 1, 60_000, 0));
    // A round trip takes 20 ms, so the mean pause is 200 ms.
    world.run_for(100);
    for _ in 0..3 {
        let before = sent(&world);
        world.run_for(15_000);
        assert!((55..85).contains(&(sent(&world) - before)), "{}", sent(&world) - before);
    }
}

#[test]
fn a_queue_drains_although_calls_arrive_faster_than_round_trips() {
    let mut world = World::new(0, 1, false);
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
    for seed in 0..variable("LEASE_SEEDS").unwrap_or(20) {
        let mut world = World::new(seed, 3, false);
        world.reorders = seed % 2 == 1;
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
        assert_eq!(world.used(), 0, "seed {seed}");
    }
}

#[test]
fn the_first_waiter_takes_a_later_grant_unless_it_is_expired_or_cancelled() {
    for (stall_ms, cancels, is_granted) in [(20, false, true), (20, true, false), (LEASE_MS, false, false)] {
        let mut world = World::new(0, 1, false);
        world.orphans_until_ms = u64::MAX;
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
    let mut world = World::new(0, 1, false);
    (0..2).for_each(|_| world.acquire(0, 1, 60_000, 60_000));
    world.run_for(100);
    world.processes[0].holders.clear();
    let mut call = Driven::new(world.processes[0].places.acquire(KEY, Some(Duration::ZERO)));
    assert!(matches!(call.run(0), Some(Ok(Err(_)))));
}

#[test]
fn the_pause_does_not_grow_in_a_queue_that_moves() {
    let mut world = World::new(0, 1, false);
    (0..100).for_each(|_| world.acquire(0, 1, 60_000, 100));
    world.run_for(100 * (100 + 70));
    assert_eq!(world.processes[0].granted, 100);
}

#[test]
fn a_long_queue_sends_checks_only_for_free_places() {
    let mut world = World::new(0, 1, false);
    (0..11).for_each(|_| world.acquire(0, 10, 60_000, 100));
    world.run_for(20);
    (0..200).for_each(|_| world.acquire(0, 10, 60_000, 60_000));
    world.run_for(400);
    assert!(world.used() == 10 && sent(&world) < 60, "{}", sent(&world));
}

#[test]
fn a_grant_that_expired_before_it_was_read_is_no_lease() {
    for is_taken in [false, true] {
        let mut world = World::new(0, 2, false);
        // The invariants do not know this call's grants.
        world.orphans_until_ms = u64::MAX;
        let mut call = Driven::new(world.processes[0].places.acquire(KEY, Some(Duration::ZERO)));
        world.run_for(LEASE_MS + 10);
        if is_taken {
            world.acquire(1, 1, 0, 60_000);
            world.run_for(20);
        }
        assert!(call.run(0).is_none());
        world.run_for(20);
        let acquired = call.run(0).unwrap().unwrap();
        assert_eq!((acquired.is_err(), world.used()), (is_taken, 1));
    }
}

#[test]
fn a_slow_store_grants_to_a_waiter_and_renews_its_lease() {
    let mut world = World::new(0, 1, false);
    world.slow_down(0);
    // The first late reply shows that the store is slow, and not dead.
    world.acquire(0, 1, 0, 0);
    world.run_for(1_000);
    world.acquire(0, 1, 60_000, 60_000);
    world.run_for(3 * LEASE_MS);
    assert!(matches!(&world.processes[0].holders[..], [(lease, _)] if !lease.decision().degraded));
}

#[test]
fn processes_take_turns() {
    let mut world = World::new(0, 4, false);
    (0..400).for_each(|call| world.acquire(call % 4, 1, 60_000, 50));
    world.run_for(10_000);
    let granted: Vec<_> = world.processes.iter().map(|process| process.granted).collect();
    assert!(granted.iter().all(|count| *count >= 10), "{granted:?}");
}

#[test]
fn a_worker_in_a_loop_lets_another_process_in() {
    let mut world = World::new(0, 2, false);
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
    let world = World::new(0, 1, false);
    let process = &world.processes[0];
    let run_job = |_: &u32| {
        let mut call = Driven::new(process.places.acquire(KEY, None));
        process.link.lock().unwrap().requests.drain(..).for_each(|execute| execute(0)());
        let lease = call.run(0);
        world.clock.advance(2).unwrap();
        lease.is_some()
    };
    assert_eq!((0..100).take_while(run_job).count(), 5);
}

#[test]
fn the_child_of_a_fork_neither_renews_nor_releases() {
    let mut world = World::new(0, 1, false);
    world.acquire(0, 1, 0, 60_000);
    world.run_for(100);
    PROCESS_ID.set(2);
    world.run_for(LEASE_MS / 2);
    world.processes[0].holders.clear();
    assert_eq!((sent(&world), world.used()), (1, 1));
}
