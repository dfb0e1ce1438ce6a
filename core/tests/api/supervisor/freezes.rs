//! An open circuit breaker in a process that is frozen between calls.

use super::world::{World, done, sleeps};
use ratelimit_core::DecidedBy;
use ratelimit_core::driver::OnFailure::Allow;

/// Returns a world whose breaker has opened on a timeout, and whose probe has just started.
fn after_a_timeout() -> World {
    let world = World::new("1000/hour", Allow);
    time_out(&world);
    world.run_tasks();
    world
}

/// Makes a check that waits for one deadline and fails open, while the process runs.
fn time_out(world: &World) {
    let mut call = world.check("ada", 1);
    assert_eq!(sleeps(&mut call), 1_000);
    run_for(world, 1_000);
    assert_eq!(done(&mut call).decided_by, DecidedBy::Nobody);
}

fn run_for(world: &World, ms: u64) {
    for _ in 0..ms / 50 {
        world.advance(50);
        world.run_tasks();
    }
}

fn decided_at_once_by(world: &World) -> DecidedBy {
    done(&mut world.check("ada", 1)).decided_by
}

#[test]
fn a_probe_that_waits_for_a_silent_server_is_not_stale() {
    let world = after_a_timeout();
    for _ in 0..100 {
        run_for(&world, 300);
        assert_eq!(decided_at_once_by(&world), DecidedBy::Nobody);
    }
    assert_eq!(world.server.health.thaws(), 0);
}

#[test]
fn after_a_thaw_one_call_goes_to_the_store_and_the_others_find_it_busy() {
    for runs_probe_first in [false, true] {
        let world = after_a_timeout();
        world.advance(2_251);
        if runs_probe_first {
            world.run_tasks();
        }
        let mut first = world.check("ada", 1);
        assert_eq!(world.server.health.thaws(), 1);
        // The connection from before the freeze ends only now.
        world.lose_connections(1);
        assert_eq!(decided_at_once_by(&world), DecidedBy::Local);
        world.answer_all();
        assert!(!done(&mut first).degraded);
    }
}

#[test]
fn in_a_real_outage_a_frozen_process_waits_once_for_each_thaw() {
    let world = after_a_timeout();
    for _ in 0..3 {
        world.advance(60_000);
        time_out(&world);
        assert_eq!(decided_at_once_by(&world), DecidedBy::Nobody);
    }
}

#[test]
fn short_freezes_add_up() {
    let world = after_a_timeout();
    world.advance(1_250);
    world.run_tasks();
    world.advance(1_250);
    assert_eq!(decided_at_once_by(&world), DecidedBy::Nobody);
    world.advance(251);
    time_out(&world);
}

#[test]
fn failures_that_a_thaw_brings_are_stale_without_a_probe_too() {
    let world = World::new("1000/hour", Allow);
    drop(world.check("ada", 1));
    world.advance(60_000);
    world.lose_connections(5);
    time_out(&world);
}

#[test]
fn a_request_after_the_thaw_does_not_make_older_failures_fresh() {
    let world = World::new("1000/hour", Allow);
    drop(world.check("ada", 1));
    world.lose_connections(1);
    world.advance(60_000);
    let _in_flight = world.check("bob", 1);
    // The other connections from before the freeze end only now.
    world.lose_connections(4);
    time_out(&world);
    assert_eq!(decided_at_once_by(&world), DecidedBy::Nobody);
}

#[test]
fn a_reply_that_a_thaw_brings_does_not_make_its_failures_fresh() {
    let world = World::new("1000/hour", Allow);
    drop(world.check("ada", 1));
    world.advance(60_000);
    world.server.health.answered(60_000, true);
    world.lose_connections(5);
    time_out(&world);
}

#[test]
fn a_probe_that_outlives_its_outage_still_detects_a_freeze() {
    let world = after_a_timeout();
    // An older request gets its reply while the probe waits for its own.
    world.server.health.answered(1_000, true);
    world.advance(60_000);
    world.run_tasks();
    world.lose_connections(5);
    time_out(&world);
}
