//! The ways in which an unused grant leaves the store. Few seeds take each of them.

use super::link::Outage;
use super::task::Driven;
use super::world::{ANONYMOUS, CLIENT, LEASE_MS, PLAIN, SERVER, Setup, World};
use crate::random::Random;
use ratelimit_core::driver::OnFailure;

#[test]
fn a_grant_that_the_ledger_rejects_is_released() {
    for kind in [CLIENT, SERVER, ANONYMOUS] {
        let mut world = World::plain(&[kind]);
        world.acquire(0, 1, 0, 60_000);
        world.run_for(50);
        world.wipe_store(0);
        world.acquire(0, 1, 0, 60_000);
        world.tick();
        assert_eq!(world.used(), 1);
        world.run_for(50);
        assert_eq!((world.used(), world.processes[0].granted), (0, 1), "{kind:?}");
    }
}

#[test]
fn a_failed_release_is_resent_without_another_call() {
    for (kind, renews_alone) in [(CLIENT, false), (CLIENT, true), (SERVER, false)] {
        let mut world = World::new(Random(0), Setup { renews_alone, ..PLAIN }, &[kind]);
        world.acquire(0, 1, 0, 100);
        world.run_for(50);
        world.start_outage(0, Outage::Errors, 500);
        world.run_for(490);
        assert_eq!((world.used(), world.processes[0].holders.len()), (1, 0));
        world.run_for(300);
        assert_eq!(world.used(), 0, "{kind:?}");
    }
}

#[test]
fn after_an_outage_a_new_release_does_not_wait_for_postponed_ones() {
    // Some of these jobs end between the probe that closes the circuit breaker and the next round of resends.
    for hold_ms in (550..1_100).step_by(50) {
        let mut world = World::plain(&[SERVER]);
        world.acquire(0, 9, 0, hold_ms);
        world.run_for(50);
        world.start_outage(0, Outage::Errors, 400);
        for _ in 0..5 {
            world.acquire(0, 9, 0, 0);
            world.run_for(20);
        }
        world.run_for(2_000);
        assert_eq!(world.used(), 0);
    }
}

#[test]
fn without_a_timer_the_next_attempt_resends_the_release_of_a_cancelled_one() {
    let mut world = World::plain(&[CLIENT]);
    world.acquire(0, 1, 0, 100);
    world.tick();
    world.start_outage(0, Outage::Errors, 100);
    world.cancel(0);
    world.run_for(500);
    assert_eq!(world.used(), 1);
    world.acquire(0, 1, 0, 100);
    world.run_for(50);
    assert_eq!(world.used(), 0);
}

#[test]
fn a_late_grant_is_released_without_a_timer_or_another_call() {
    for kind in [CLIENT, SERVER, ANONYMOUS] {
        let mut world = World::new(Random(0), Setup { on_failure: OnFailure::Deny, ..PLAIN }, &[kind]);
        world.start_outage(0, Outage::Timeouts, 500);
        world.acquire(0, 1, 0, 100);
        world.run_for(500);
        assert_eq!((world.used(), world.processes[0].granted), (1, 0));
        world.run_for(300);
        assert_eq!(world.used(), 0, "{kind:?}");
    }
}

#[test]
fn a_put_that_a_paused_store_executes_after_lease_ms_is_released() {
    for kind in [CLIENT, SERVER] {
        let mut world = World::plain(&[kind]);
        world.start_outage(0, Outage::Timeouts, 5 * LEASE_MS);
        world.acquire(0, 1, 0, 100);
        world.run_for(5 * LEASE_MS + 1_000);
        assert_eq!(world.used(), 0, "{kind:?}");
    }
}

#[test]
fn an_anonymous_release_is_not_repeated() {
    let mut world = World::plain(&[ANONYMOUS]);
    // Both grants have the same time, so a second release would free the other one.
    (0..2).for_each(|_| world.acquire(0, 2, 0, 60_000));
    world.run_for(50);
    world.start_outage(0, Outage::Timeouts, 300);
    let (mut lease, _) = world.processes[0].holders.remove(0);
    world.processes[0].releases.push((Driven::new(lease.release()), world.clock.now_ms()));
    world.run_for(900);
    assert_eq!((world.used(), world.sent()), (1, 3));
}
