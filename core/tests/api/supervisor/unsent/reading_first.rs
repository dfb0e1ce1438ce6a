//! After a failure or an unusual silence, a user's client gets a write only once it has answered a read.

use super::{charge, used};
use crate::supervisor::world::{Check, World, done, sleeps};
use ratelimit_core::driver::OnFailure::{Allow, Local};
use ratelimit_core::driver::{Failure, Operation};
use ratelimit_core::{AsKey, DecidedBy};
use std::task::Waker;

fn unknown() -> Option<Failure> {
    Some(Failure::Error("any words".into()))
}

fn start_charge(world: &World, cost: u32) -> Check {
    world.start(Operation::Charge { key: "ada".as_key(), cost })
}

/// Returns a limit whose server has answered one check in `latency_ms`.
fn with_latency(latency_ms: u64) -> World {
    let world = World::through("10000/day", Local);
    let mut call = world.check("bob", 1);
    world.advance(latency_ms);
    world.answer_all();
    let _ = done(&mut call);
    world
}

/// Lets time pass in an idle process, which polls a call whenever that asks for it.
fn wait(world: &World, call: &mut Check, mut left_ms: u64) {
    while left_ms > 0 {
        let step_ms = sleeps(call).min(left_ms);
        world.advance(step_ms);
        left_ms -= step_ms;
    }
    sleeps(call);
}

fn wait_for_timeout(world: &World, call: &mut Check) -> DecidedBy {
    world.advance(sleeps(call));
    done(call).decided_by
}

/// Starts a charge, and returns whether the client gets a read in its place.
fn reads_first(world: &World) -> bool {
    let before = used(world);
    let _call = start_charge(world, 1);
    world.answer(world.open() - 1, None);
    used(world) == before
}

#[test]
fn only_the_first_charge_of_an_outage_is_in_doubt() {
    let world = World::through("10000/day", Local);
    for cost in [100, 7, 7] {
        let _ = charge(&world, cost, unknown());
    }
    let mut peek = world.start(Operation::Decide { key: "bob".as_key(), cost: 1, take: false });
    world.answer_all();
    let _ = done(&mut peek);
    world.answer_all();
    assert_eq!(used(&world), 14);
}

#[test]
fn writes_whose_reads_are_late_are_resent_without_a_further_call() {
    let world = World::through("10000/day", Local);
    let _ = charge(&world, 100, unknown());
    let calls: Vec<_> = (0..9).map(|_| start_charge(&world, 7)).collect();
    world.advance(1_000);
    for mut call in calls {
        assert!(done(&mut call).degraded);
    }
    assert_eq!((used(&world), world.limit.unsent_writes()), (0, 1));
    world.answer_all();
    assert_eq!((used(&world), world.limit.unsent_writes()), (63, 0));
}

#[test]
fn one_answered_read_is_enough_although_the_reply_to_its_write_is_lost() {
    let world = World::through("10000/day", Local);
    let _ = charge(&world, 100, unknown());
    let mut call = world.check("bob", 1);
    world.advance(600);
    world.answer(0, None);
    wait_for_timeout(&world, &mut call);
    assert!(!reads_first(&world));
}

#[test]
fn a_check_does_not_fail_open_while_other_reads_are_answered() {
    let world = World::through("10000/day", Allow);
    let _ = charge(&world, 100, unknown());
    let (mut first, mut last) = (world.check("bob", 1), world.check("bob", 1));
    world.advance(600);
    world.answer(0, None);
    sleeps(&mut first);
    assert_eq!(wait_for_timeout(&world, &mut last), DecidedBy::Local);
}

#[test]
fn a_write_that_fails_after_its_read_is_in_doubt() {
    let world = World::through("10000/day", Local);
    let _ = charge(&world, 100, unknown());
    let mut second = start_charge(&world, 7);
    world.answer(0, None);
    sleeps(&mut second);
    world.answer(0, unknown());
    assert!(done(&mut second).degraded);
    drop(second);
    assert_eq!(world.limit.unsent_writes(), 0);
}

#[test]
fn a_server_that_serves_only_reads_opens_the_breaker() {
    let world = World::through("10000/day", Local);
    let read_only = || Some(Failure::Unavailable("READONLY".into()));
    let _ = charge(&world, 1, read_only());
    for _ in 0..4 {
        let mut call = start_charge(&world, 1);
        world.answer(0, None);
        sleeps(&mut call);
        world.answer(0, read_only());
        let _ = done(&mut call);
    }
    let _call = start_charge(&world, 1);
    assert_eq!(world.open(), 0);
}

#[test]
fn a_silence_is_unusual_after_100_ms_or_four_times_the_latency() {
    for (latency_ms, silence_ms, is_unusual) in [(1, 99, false), (1, 100, true), (200, 799, false), (200, 800, true)] {
        let world = with_latency(latency_ms);
        let mut first = world.check("bob", 1);
        wait(&world, &mut first, silence_ms);
        assert_eq!(reads_first(&world), is_unusual, "{silence_ms} ms at a latency of {latency_ms} ms");
    }
}

#[test]
fn a_reply_ends_the_silence() {
    let world = with_latency(1);
    let mut first = world.check("bob", 1);
    wait(&world, &mut first, 500);
    world.answer_all();
    assert!(!done(&mut first).degraded);
    assert!(!reads_first(&world));
}

#[test]
fn the_first_reply_may_take_any_time() {
    let world = World::through("10000/day", Local);
    let mut first = world.check("bob", 1);
    wait(&world, &mut first, 900);
    assert!(!reads_first(&world));
}

#[test]
fn a_process_that_is_too_busy_to_read_replies_finds_no_silence() {
    let world = with_latency(1);
    let mut first = world.check("bob", 1);
    for _ in 0..3 {
        world.advance(300);
        assert!(first.poll(Waker::noop()).into_result().is_err());
    }
    assert!(!reads_first(&world));
}

#[test]
fn a_request_that_is_slow_among_answered_ones_is_no_silence() {
    let world = with_latency(1);
    let (mut slow, mut other) = (world.check("bob", 1), world.check("eve", 1));
    world.advance(1);
    world.answer(1, None);
    let _ = done(&mut other);
    wait(&world, &mut slow, 500);
    assert!(!reads_first(&world));
}
