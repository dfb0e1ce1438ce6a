//! When the circuit breaker opens for a store that reports no health of its own.

use super::world::{World, done, sleeps};
use ratelimit_core::driver::OnFailure::{Allow, Deny};
use ratelimit_core::driver::{Failure, Operation, Step, Transport};
use ratelimit_core::{AsKey, DecidedBy};
use std::task::Waker;
use std::time::Duration;

const LIMIT: &str = "1000/hour";

fn error() -> Failure {
    Failure::Error("connection refused".into())
}

fn fail(world: &World, key: &str, times: u32) {
    (0..times).for_each(|_| _ = world.failed(Operation::Decide { key: key.as_key(), cost: 1, take: true }, error()));
}

/// Returns whether a check is sent. It stays unanswered.
fn is_sent(world: &World, key: &str) -> bool {
    let before = world.open();
    drop(world.check(key, 1));
    world.open() > before
}

#[test]
fn five_errors_open_it_and_one_call_a_second_probes() {
    let world = World::over(Transport::Shards(1), LIMIT, Allow);
    fail(&world, "ada", 5);
    world.advance(999);
    assert!(!is_sent(&world, "bob"));
    world.advance(1);
    assert!(is_sent(&world, "bob") && !is_sent(&world, "bob"));
    world.advance(999);
    assert!(!is_sent(&world, "bob"));
    world.answer_all();
    assert!(is_sent(&world, "bob"));
}

#[test]
fn a_probe_that_times_out_is_followed_by_a_second_in_which_no_call_waits() {
    for transport in [Transport::Shards(1), Transport::UnknownShards] {
        let world = World::over(transport, LIMIT, Allow);
        for _ in 0..3 {
            let mut silent = world.check("ada", 1);
            world.advance(sleeps(&mut silent));
            let _ = done(&mut silent);
            world.advance(999);
            assert!(!is_sent(&world, "ada"));
            world.advance(1);
        }
    }
}

#[test]
fn calls_that_were_in_flight_together_count_as_one_failure() {
    let world = World::over(Transport::Shards(1), LIMIT, Allow);
    let mut calls: Vec<_> = (0..20).map(|_| world.check("ada", 1)).collect();
    for call in &mut calls {
        world.answer(0, Some(error()));
        let _ = done(call);
    }
    fail(&world, "ada", 4);
    assert!(!is_sent(&world, "ada"));
}

#[test]
fn with_unknown_shards_one_failing_key_opens_it_only_for_itself() {
    let world = World::over(Transport::UnknownShards, LIMIT, Allow);
    world.advance(5_000);
    fail(&world, "eve", 5);
    assert!(!is_sent(&world, "eve") && is_sent(&world, "ada"));

    world.answer_all();
    let mut silent = world.check("eve", 1);
    world.advance(sleeps(&mut silent));
    let _ = done(&mut silent);
    assert!(!is_sent(&world, "eve") && is_sent(&world, "ada"));
}

#[test]
fn with_unknown_shards_it_opens_for_all_keys_only_a_second_after_the_last_reply() {
    let world = World::over(Transport::UnknownShards, LIMIT, Allow);
    world.advance(5_000);
    let _ = world.checked("ada", 1);
    world.advance(999);
    (0..20).for_each(|key| fail(&world, &key.to_string(), 1));
    world.advance(1);
    fail(&world, "bob", 1);
    assert!(is_sent(&world, "ada") && !is_sent(&world, "cy"), "one other key probes");
}

#[test]
fn with_unknown_shards_the_busy_keys_of_a_dead_shard_cannot_take_every_probe() {
    let world = World::over(Transport::UnknownShards, LIMIT, Allow);
    world.advance(5_000);
    ["ada", "eve", "eve", "eve", "mal"].iter().for_each(|key| fail(&world, key, 1));
    let probes = [(); 5].map(|()| {
        world.advance(1_000);
        fail(&world, "eve", 1);
        is_sent(&world, "ada")
    });
    assert_eq!(probes, [false, false, false, false, true], "its own failure is forgotten after five seconds");
}

#[test]
fn a_probe_that_has_blocked_for_long_is_not_followed_by_the_next_at_once() {
    let world = World::over(Transport::UnknownShards, LIMIT, Allow);
    world.advance(5_000);
    ["eve", "eve", "eve", "eve", "mal"].iter().for_each(|key| fail(&world, key, 1));
    let mut probe = world.check("ada", 1);
    world.advance(3_000);
    world.answer(0, Some(error()));
    let _ = done(&mut probe);
    world.advance(999);
    assert!(!is_sent(&world, "bob"));
    world.advance(1);
    assert!(is_sent(&world, "bob"));
}

#[test]
fn a_server_is_reported_as_recovered_only_by_its_own_reply() {
    let world = World::over(Transport::Shards(2), LIMIT, Allow);
    fail(&world, "eve", 1);
    let _ = world.checked("ada", 1);
    assert_eq!(world.warnings().len(), 1);
    let _ = world.checked("eve", 1);
    assert_eq!(world.warnings()[1], "works again");
}

#[test]
fn a_wait_that_ends_before_the_deadline_names_the_last_error() {
    let world = World::new(LIMIT, Allow);
    let mut call = world.handle.start_ready(Some(Duration::from_millis(70)));
    assert_eq!(call.poll(Waker::noop()), Step::Sleep(Some(70)));
    world.lose_connections(1);
    world.advance(70);
    assert!(call.wait().unwrap_err().to_string().ends_with("connection refused"));
}

#[test]
fn the_fallback_decides_while_a_probe_after_an_old_failure_is_in_flight() {
    for (quiet_ms, expected) in [(1_999, 200), (2_000, 5)] {
        let world = World::over(Transport::UnknownShards, "5/hour", Allow);
        world.advance(5_000);
        (0..5).for_each(|key| fail(&world, &key.to_string(), 1));
        world.advance(quiet_ms);
        let mut probe = world.check("eve", 1);
        assert_eq!((0..200).filter(|_| done(&mut world.check("eve", 1)).is_allowed()).count(), expected);

        world.answer(0, Some(error()));
        assert!(done(&mut probe).is_allowed() && done(&mut world.check("eve", 1)).is_allowed());
    }
}

#[test]
fn usage_fails_at_once_while_it_is_open_and_can_probe() {
    let world = World::over(Transport::Shards(1), "5/hour; 9/day", Allow);
    fail(&world, "ada", 5);
    let usage = || world.handle.start_usage("ada".as_key(), None);
    assert!(matches!(usage().poll(Waker::noop()), Step::Done(Err(_))));
    world.advance(1_000);
    let probe = usage();
    world.answer_all();
    assert_eq!(probe.wait().unwrap().len(), 2);
}

#[test]
fn callers_that_cancel_before_the_deadline_open_it_too() {
    for transport in [Transport::Connections, Transport::UnknownShards] {
        let world = World::over(transport, LIMIT, Allow);
        for _ in 0..2 {
            let mut cancelled = world.check("ada", 1);
            sleeps(&mut cancelled);
            world.advance(500);
        }
        assert_eq!(done(&mut world.check("ada", 1)).decided_by, DecidedBy::Local);
    }
}

#[test]
fn after_cancelled_calls_the_timeout_of_a_probe_lets_the_fallback_pace_waiting_calls() {
    let world = World::new(LIMIT, Allow);
    for _ in 0..2 {
        let mut cancelled = world.check("ada", 1);
        sleeps(&mut cancelled);
        world.advance(500);
    }
    let mut call = world.wait(1, 60_000);
    for _ in 0..20 {
        sleeps(&mut call);
        world.run_tasks();
        world.advance(50);
    }
    world.run_tasks();
    assert_eq!(done(&mut call).decided_by, DecidedBy::Local);
}

#[test]
fn after_an_old_failure_what_has_no_fallback_goes_with_the_probe() {
    let world = World::over(Transport::Shards(1), LIMIT, Deny);
    fail(&world, "ada", 5);
    world.advance(2_000);
    assert!(is_sent(&world, "ada") && is_sent(&world, "ada"));
    let usage = world.handle.start_usage("ada".as_key(), None);
    world.answer_all();
    usage.wait().unwrap();
}

/// Sends checks together, and reads their errors after `blocked_ms`, in which no timer fires.
fn fail_after(world: &World, keys: &[&str], blocked_ms: u64) {
    let mut calls: Vec<_> = keys.iter().map(|key| world.check(key, 1)).collect();
    world.advance(blocked_ms);
    for call in &mut calls {
        world.answer(0, Some(error()));
        let _ = done(call);
    }
}

#[test]
fn a_client_that_blocks_past_the_deadline_twice_opens_it() {
    for on_failure in [Allow, Deny] {
        let world = World::over(Transport::Shards(1), LIMIT, on_failure);
        fail_after(&world, &["ada"], 1_000);
        fail_after(&world, &["ada"], 1_000);
        world.advance(999);
        assert_eq!(done(&mut world.check("ada", 1)).decided_by, DecidedBy::Nobody);
        world.advance(1);
        assert!(!world.checked("ada", 1).degraded && !world.checked("ada", 1).degraded);
    }
}

#[test]
fn late_errors_of_calls_in_flight_together_open_it_but_only_a_failed_probe_fails_open() {
    let world = World::over(Transport::UnknownShards, LIMIT, Allow);
    world.advance(5_000);
    fail_after(&world, &["ada", "bob"], 2_000);
    assert_eq!(done(&mut world.check("ada", 1)).decided_by, DecidedBy::Local);
    fail_after(&world, &["cy"], 2_000);
    assert_eq!(done(&mut world.check("dee", 1)).decided_by, DecidedBy::Nobody);
}

#[test]
fn one_error_that_a_stalled_caller_reads_late_counts_as_any_other() {
    let world = World::over(Transport::Shards(1), LIMIT, Allow);
    for _ in 0..2 {
        fail_after(&world, &["ada"], 5_000);
        (0..3).for_each(|_| fail_after(&world, &["ada"], 999));
        assert!(is_sent(&world, "ada") && is_sent(&world, "ada"));
        world.answer_all();
    }
}

#[test]
fn late_errors_do_not_open_it_if_another_call_was_answered_meanwhile() {
    let world = World::over(Transport::Shards(1), LIMIT, Allow);
    let mut stalled = [world.check("ada", 1), world.check("ada", 1)];
    (0..2).for_each(|_| world.answer(0, Some(error())));
    world.advance(2_000);
    let _ = world.checked("bob", 1);
    for call in &mut stalled {
        let _ = done(call);
    }
    assert!(is_sent(&world, "ada"));
}
