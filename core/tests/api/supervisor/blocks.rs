//! How many blocks a process keeps, and how fast it resends them.

use super::world::{World, done, sleeps};
use ratelimit_core::driver::OnFailure::{Allow, Local};
use ratelimit_core::driver::{Failure, Operation, Settings, Step, Supervisor, Transport};
use ratelimit_core::{AsKey, DecidedBy};
use std::sync::Arc;
use std::task::Waker;

const HOUR_MS: u64 = 3_600_000;

fn block(key: &str) -> Operation<ratelimit_core::KeyRef<'_>> {
    Operation::Block { key: key.as_key(), for_ms: HOUR_MS }
}

fn busy() -> Failure {
    Failure::Busy("out of memory".into())
}

#[test]
fn the_fallback_holds_ten_thousand_blocks_of_the_store() {
    let world = World::new("5/second", Local);
    let keys: Vec<_> = (0..10_001).map(|key| key.to_string()).collect();
    for key in &keys {
        let mut call = world.start(block(key));
        world.answer_all();
        let _ = done(&mut call);
    }
    world.advance(HOUR_MS - 1);
    world.lose_connections(5);
    assert_eq!(keys.iter().filter(|key| done(&mut world.check(key, 1)).blocked).count(), 10_000);
}

#[test]
fn ten_thousand_blocks_are_resent_and_further_ones_hold_locally_with_a_warning() {
    let world = World::over(Transport::Shards(1), "999/second", Allow);
    (0..10_000).for_each(|key| assert!(world.failed(block(&key.to_string()), busy()).blocked));
    assert_eq!(world.warnings(), ["is busy, so charges and blocks may be lost: out of memory"]);
    assert!(world.failed(block("eve"), busy()).blocked);
    assert_eq!(world.warnings()[1..], ["has not confirmed 10000 blocks, so further blocks hold only in this process"]);
    for sent in (32..10_000).step_by(32).chain([10_000, 10_000]) {
        let _ = world.checked("ada", 1);
        world.answer_all();
        assert_eq!(world.server.counts.len(), 1 + sent);
    }
}

#[test]
fn an_unconfirmed_block_denies_for_its_remaining_time_and_takes_nothing() {
    let world = World::over(Transport::Shards(1), "sliding 5/day", Allow);
    let _ = world.checked("eve", 2);
    let _ = world.failed(block("eve"), busy());
    world.advance(600_000);
    let denied = world.checked("eve", 1);
    let waits = (denied.retry_after_ms, denied.reset_after_ms, denied.at_ms);
    assert_eq!((denied.blocked, denied.remaining, denied.decided_by), (true, 0, DecidedBy::Local));
    assert_eq!((waits, world.handle.stats().busy), ((Some(3_000_000), 3_000_000, HOUR_MS), 1));
    world.answer_all();
    assert_eq!(world.checked("eve", 1).decided_by, DecidedBy::Store);
    world.advance(3_000_000);
    assert_eq!(world.checked("eve", 1).remaining, 2);
}

#[test]
fn a_call_resends_one_block_at_a_time_and_backs_off_after_a_failure() {
    let world = World::over(Transport::UnknownShards, "999/second", Allow);
    ["eve", "mal"].iter().for_each(|key| _ = world.failed(block(key), busy()));
    let resends_after = |ms| {
        world.advance(ms);
        let mut call = world.check("ada", 1);
        world.answer(world.open() - 1, None);
        let _ = done(&mut call);
        world.open()
    };
    assert_eq!([resends_after(0), resends_after(15_999)], [1, 1]);
    for pause_ms in [1_000, 2_000, 4_000, 8_000, 16_000, 16_000] {
        world.answer(0, Some(busy()));
        assert_eq!([resends_after(pause_ms - 1), resends_after(1)], [0, 1]);
    }
}

#[test]
fn a_call_with_its_own_time_leaves_the_blocks_of_other_keys() {
    let world = World::over(Transport::Shards(1), "5/second", Local);
    let _ = world.failed(block("eve"), busy());
    world.advance(1_000);
    let mut peek = world.handle.start(Operation::Remaining("ada".as_key()), Some(24 * HOUR_MS));
    world.answer_all();
    assert!(matches!(peek.poll(Waker::noop()), Step::Done(Ok(_))));
    assert!(world.checked("eve", 1).blocked);
}

#[test]
fn no_task_reads_the_clock_of_a_user() {
    let world = World::new("5/second", Local);
    let settings = Settings { clock: Some(world.clock.clone().into()), ..Settings::new(|_| {}) };
    let handle =
        Supervisor::alone("api", world.handle.policies(), world.server.clone(), settings).map(Arc::new).unwrap();
    let call = handle.start(block("eve"), None);
    world.answer(0, Some(busy()));
    assert!(call.wait().unwrap().decision().blocked);
    assert_eq!(Arc::strong_count(&handle), 1, "in C the clock is freed with the limiter");
}

#[test]
fn a_limit_is_kept_as_long_as_it_knows_a_block_or_a_denial() {
    for is_block in [true, false] {
        let world = World::new("sliding 1/hour", Allow);
        let mut call =
            world.start(if is_block { block("eve") } else { Operation::Charge { key: "eve".as_key(), cost: 1 } });
        world.answer_all();
        let _ = done(&mut call);
        let _ = world.checked("eve", 1);
        world.advance(HOUR_MS - 1);
        assert!(world.limit.holds_counts());
        world.advance(1);
        assert!(!world.limit.holds_counts());
    }
}

#[test]
fn the_background_task_ends_with_its_last_block_even_if_the_store_stays_down() {
    let world = World::new("5/second", Allow);
    let _ = world.failed(block("eve"), busy());
    world.lose_connections(5);
    world.advance(HOUR_MS);
    assert_eq!(Arc::strong_count(&world.handle), 2);
    world.answer_all();
    world.advance(250);
    world.answer_all();
    assert_eq!(Arc::strong_count(&world.handle), 1);
}

#[test]
fn an_unconfirmed_block_holds_even_if_the_store_has_a_longer_denial() {
    let world = World::over(Transport::Shards(1), "sliding 1/day", Allow);
    let _ = world.checked("eve", 1);
    let _ = world.failed(block("eve"), busy());
    let denied = world.checked("eve", 1);
    assert_eq!((denied.blocked, denied.retry_after_ms), (true, Some(24 * HOUR_MS)));
}

#[test]
fn a_reset_cancels_a_block_that_fails_after_it() {
    let world = World::over(Transport::Shards(1), "5/second", Local);
    let (mut blocking, reset) = (world.start(block("eve")), world.handle.start(Operation::Reset("eve".as_key()), None));
    world.answer(0, Some(busy()));
    world.answer_all();
    assert!(reset.wait().is_ok() && !done(&mut blocking).blocked && world.checked("eve", 1).is_allowed());
}

#[test]
fn the_permit_of_a_cancelled_check_starts_no_lockout() {
    for is_granted in [true, false] {
        let world = with_lockout();
        let (cancelled, mut denied) = (world.check("ada", 1), world.check("ada", 1));
        // The store has run both requests, and the second reply comes first.
        let _ = world.server.counts.check("ada");
        world.answer(1, None);
        assert_eq!(sleeps(&mut denied), 1_000);
        drop(cancelled);
        assert_eq!(sleeps(&mut denied), 1_000);
        if is_granted {
            world.server.counts.reset("ada");
        }
        world.answer_all();
        if !is_granted {
            sleeps(&mut denied);
            world.answer_all();
        }
        assert_eq!(done(&mut denied).blocked, !is_granted);
    }
}

#[test]
fn a_cancelled_check_that_is_never_answered_holds_up_lockouts_for_a_limited_time() {
    let world = with_lockout();
    let _ = world.checked("ada", 1);
    drop(world.check("ada", 1));
    world.advance(10_000);
    let mut denied = world.check("ada", 1);
    world.answer(1, None);
    sleeps(&mut denied);
    world.answer(1, None);
    assert!(done(&mut denied).blocked);
}

fn with_lockout() -> World {
    let mut world = World::over(Transport::Shards(1), "sliding 1/hour", Local);
    let settings = Settings { lockout_ms: Some(60_000), ..world.handle.settings().clone() };
    world.handle = Arc::new(Supervisor::new(world.limit.clone(), world.server.clone(), settings));
    world
}

#[test]
fn later_checks_delay_a_lockout_only_until_the_deadline() {
    let world = with_lockout();
    let _ = world.checked("ada", 1);
    let (mut denied, _later) = (world.check("ada", 1), world.check("ada", 1));
    world.answer(0, None);
    world.advance(sleeps(&mut denied));
    sleeps(&mut denied);
    world.answer(1, None);
    assert!(done(&mut denied).blocked);
}
