//! What the deny cache keeps for the fallback, and what makes it forget.

use super::world::{World, done};
use ratelimit_core::DecidedBy::{Local, Store};
use ratelimit_core::driver::{Failure, OnFailure, Operation, Transport};
use ratelimit_core::{AsKey, DecidedBy, Decision, KeyRef, Kind};

fn world(limit: &str) -> World {
    World::over(Transport::Shards(1), limit, OnFailure::Local)
}

fn run(world: &World, operation: Operation<KeyRef<'_>>) {
    let call = world.handle.start(operation, None);
    world.answer_all();
    call.wait().unwrap();
}

fn peek(cost: u32) -> Operation<KeyRef<'static>> {
    Operation::Decide { key: "ada".as_key(), cost, take: false }
}

fn in_outage(world: &World, cost: u32) -> Decision {
    world.failed(peek(cost), Failure::Error("connection refused".into()))
}

#[test]
fn a_denial_stays_until_permits_are_returned_or_seen() {
    let after = |change: fn(&World, Decision)| -> DecidedBy {
        let world = world("sliding 2/hour");
        let grant = world.checked("ada", 2);
        let _ = world.checked("ada", 2);
        change(&world, grant);
        in_outage(&world, 2).decided_by
    };
    assert_eq!(after(|world, _| run(world, Operation::Charge { key: "ada".as_key(), cost: 1 })), Store);
    assert_eq!(after(|world, _| run(world, peek(2))), Store);
    assert_eq!(after(|world, decision| run(world, Operation::Refund { key: "ada".as_key(), decision })), Local);
    let reset_elsewhere = |world: &World, _| {
        world.server.counts.reset("ada");
        run(world, peek(1));
    };
    assert_eq!(after(reset_elsewhere), Local);
}

#[test]
fn a_smaller_cost_is_denied_only_until_the_next_permit() {
    let world = world("bucket 3 + 1/second");
    let _ = world.checked("ada", 3);
    let _ = world.checked("ada", 3);
    world.advance(400);
    let waits = [1, 3].map(|cost| in_outage(&world, cost)).map(|made| (made.retry_after_ms, made.at_ms));
    assert_eq!(waits, [(Some(600), 400), (Some(2_600), 400)]);
    world.advance(600);
    assert_eq!(in_outage(&world, 1).decided_by, Local);
}

#[test]
fn the_denial_that_was_sent_last_is_kept() {
    let world = world("sliding 2/hour");
    let _ = world.checked("ada", 2);
    let [mut first, mut second] = [2, 1].map(|cost| world.check("ada", cost));
    world.answer_all();
    let _ = done(&mut second);
    let _ = done(&mut first);
    assert_eq!(done(&mut world.check("ada", 1)).kind, Kind::Denied);
}

#[test]
fn a_blocked_key_is_answered_from_the_cache_until_its_block_ends() {
    let world = world("sliding 1/hour");
    world.advance(5_000);
    let _ = world.checked("ada", 1);
    let _ = world.server.counts.block("ada", 700).unwrap();
    let _ = world.checked("ada", 1);
    world.advance(699);
    assert!(done(&mut world.check("ada", 1)).blocked);
    world.advance(1);
    assert!(!world.checked("ada", 1).blocked);
}

#[test]
fn a_block_leaves_the_fallback_when_the_store_reports_its_key_unblocked() {
    let world = world("5/second");
    let _ =
        world.failed(Operation::Block { key: "ada".as_key(), for_ms: 60_000 }, Failure::Busy("out of memory".into()));
    let _ = world.checked("bob", 1);
    world.answer_all();
    assert!(in_outage(&world, 1).blocked);
    world.server.counts.reset("ada");
    run(&world, peek(1));
    assert!(in_outage(&world, 1).is_allowed());
}

#[test]
fn usage_lifts_a_denial_only_if_it_shows_the_missing_permits() {
    for (settled, expected) in [(600, Store), (599, Store), (10, Local)] {
        let world = world("5000/day; 1000/month");
        let estimate = world.checked("ada", 600);
        let _ = world.checked("ada", 600);
        world.server.counts.settle("ada", &estimate, settled).unwrap();
        let usage = world.handle.start_usage("ada".as_key(), None);
        world.answer_all();
        usage.wait().unwrap();
        assert_eq!(in_outage(&world, 600).decided_by, expected);
        assert_eq!(in_outage(&world, 401).is_allowed(), settled < 600);
    }
}

#[test]
fn an_outage_caps_the_reported_wait_but_not_the_denial() {
    let world = world("sliding 1/hour");
    let _ = world.checked("ada", 1);
    let _ = world.checked("ada", 1);
    for (advance_ms, wait_ms) in [(0, 60_000), (120_000, 60_000), (3_479_000, 1_000)] {
        world.advance(advance_ms);
        let made = in_outage(&world, 1);
        assert_eq!((made.kind, made.retry_after_ms, made.reset_after_ms), (Kind::Denied, Some(wait_ms), wait_ms));
    }
}
