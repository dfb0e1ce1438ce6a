//! `check_many` with more keys than one chunk.

use super::world::World;
use ratelimit_core::DecidedBy;
use ratelimit_core::driver::{Failure, OnFailure, Step};
use std::task::Waker;

const KEYS: usize = 5_000;

/// Lets `serve` act every 100 ms. Returns how long the call took, and how many keys the store decided.
fn run(serve: impl Fn(&World, u64)) -> (u64, usize) {
    let (world, keys) = (World::new("1/day", OnFailure::Allow), Vec::from_iter((0..KEYS).map(|key| key.to_string())));
    let mut call = world.handle.start_many(&keys, 1, None);
    for now_ms in (100..60_000).step_by(100) {
        world.advance(100);
        serve(&world, now_ms);
        if let Step::Done(Ok(decisions)) = call.poll(Waker::noop()) {
            assert_eq!(decisions.len(), KEYS);
            return (now_ms, decisions.iter().filter(|decision| decision.decided_by == DecidedBy::Store).count());
        }
    }
    panic!("the call never ended");
}

fn reply(world: &World, count: usize) {
    (0..count.min(world.open())).for_each(|_| world.answer(0, None));
}

#[test]
fn each_chunk_has_its_own_deadline() {
    assert_eq!(run(|world, _| reply(world, 200)), (2_500, KEYS));
}

#[test]
fn one_failed_key_does_not_affect_the_others() {
    let (_, counted) = run(|world, now_ms| match now_ms {
        100 => world.answer(0, Some(Failure::Stuck("unreadable".into()))),
        _ => reply(world, 200),
    });
    assert_eq!(counted, KEYS - 1);
}

#[test]
fn a_failed_store_costs_one_deadline() {
    assert_eq!(run(|_, _| {}), (1_000, 0));
    assert_eq!(run(|world, now_ms| reply(world, if now_ms <= 700 { 200 } else { 0 })), (1_700, 1_400));
}

#[test]
fn a_store_that_stays_busy_costs_two_deadlines() {
    assert_eq!(run(|world, _| world.server.health.set_busy(true)), (2_000, 0));
}
