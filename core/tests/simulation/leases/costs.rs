//! What a limit costs in round trips and timers.

use super::link::Outage;
use super::process::PROCESS_ID;
use super::world::{ANONYMOUS, CLIENT, LEASE_MS, SERVER, World};

#[test]
fn a_short_job_takes_two_requests() {
    for kind in [CLIENT, SERVER, ANONYMOUS] {
        let mut world = World::plain(&[kind]);
        world.acquire(0, 1, 5_000, 100);
        world.run_for(LEASE_MS);
        assert_eq!((world.sent(), world.used()), (2, 0));
    }
}

#[test]
fn all_leases_share_one_timer_and_a_renewal_with_an_id_takes_one_request() {
    for (kind, sent) in [(CLIENT, 400), (ANONYMOUS, 700)] {
        let mut world = World::plain(&[kind]);
        (0..100).for_each(|_| world.acquire(0, 100, 0, 60_000));
        world.run_for(LEASE_MS + 500);
        assert_eq!((world.used(), world.processes[0].background.len(), world.sent()), (100, 1, sent));
    }
}

#[test]
fn postponed_releases_share_one_timer_and_send_nothing() {
    let mut world = World::plain(&[SERVER]);
    (0..100).for_each(|_| world.acquire(0, 100, 0, 100));
    world.run_for(50);
    world.start_outage(0, Outage::Errors, 1_000);
    world.run_for(900);
    // Five releases open the circuit breaker. Its probe is sent four times a second, and has the other timer.
    assert_eq!((world.sent(), world.processes[0].link().timers.len()), (100 + 5 + 4, 2));
    world.run_for(700);
    assert_eq!(world.used(), 0);
}

#[test]
fn only_the_first_waiter_polls_and_its_pause_does_not_grow() {
    let mut world = World::plain(&[CLIENT; 2]);
    world.acquire(1, 1, 0, 60_000);
    world.tick();
    (0..20).for_each(|_| world.acquire(0, 1, 60_000, 0));
    // A round trip takes 20 ms, so the mean pause is 200 ms.
    world.run_for(100);
    for _ in 0..3 {
        let before = world.sent();
        world.run_for(15_000);
        assert!((55..85).contains(&(world.sent() - before)), "{}", world.sent() - before);
    }
}

#[test]
fn a_long_queue_sends_checks_only_for_free_places() {
    let mut world = World::plain(&[CLIENT]);
    (0..11).for_each(|_| world.acquire(0, 10, 60_000, 100));
    world.run_for(20);
    (0..200).for_each(|_| world.acquire(0, 10, 60_000, 60_000));
    world.run_for(400);
    assert!(world.used() == 10 && world.sent() < 60, "{}", world.sent());
}

#[test]
fn the_child_of_a_fork_neither_renews_nor_releases() {
    let mut world = World::plain(&[CLIENT]);
    world.acquire(0, 1, 0, 60_000);
    world.run_for(100);
    PROCESS_ID.set(2);
    world.run_for(LEASE_MS / 2);
    world.processes[0].holders.clear();
    assert_eq!((world.sent(), world.used()), (1, 1));
}
