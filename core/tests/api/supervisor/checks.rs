//! Deadlines, busy and failed stores, skipping, and late answers.

use super::world::{World, done, sleeps};
use ratelimit_core::AsKey;
use ratelimit_core::DecidedBy::{Local, Nobody, Store};
use ratelimit_core::driver::OnFailure::{Allow, Deny};
use ratelimit_core::driver::{Failure, Health, Operation, Step, Transport};
use std::task::Waker;
use std::time::Duration;

const LIMIT: &str = "sliding 2/hour";

#[test]
fn an_answer_that_has_arrived_wins_over_the_deadline() {
    let world = World::new(LIMIT, Allow);
    let mut call = world.check("ada", 1);
    world.advance(999);
    assert_eq!(sleeps(&mut call), 1);
    world.advance(5_000);
    world.answer_all();
    assert!(!done(&mut call).degraded);
}

#[test]
fn a_busy_store_adds_at_most_one_limit() {
    let signs: [fn(&World); 4] = [
        |world| world.answer(0, None),
        |world| world.advance(101),
        |world| world.server.health.set_busy(true),
        |world| (0..11).for_each(|_| world.answer(0, Some(Failure::Busy("out of memory".into())))),
    ];
    for (sign, (rule, allowed)) in signs.into_iter().flat_map(|sign| [(sign, (Allow, 2)), (sign, (Deny, 0))]) {
        let world = World::new(LIMIT, rule);
        let _other = world.check("bob", 1);
        let mut calls: Vec<_> = (0..10).map(|_| world.check("ada", 1)).collect();
        world.advance(1_000);
        sign(&world);
        assert!(calls.iter_mut().all(|call| done(call).degraded));
        let stats = world.handle.stats();
        assert_eq!((stats.allowed, stats.busy, stats.failed), (allowed, 10, 0));
        assert!(matches!(&world.warnings()[..], [only] if only.starts_with("is busy, so ")));
        assert_eq!(sleeps(&mut world.check("ada", 1)), 1_000, "the store is not skipped");
    }
}

#[test]
fn silence_runs_from_the_write_and_counts_for_each_deadline() {
    let health = Health::default();
    health.asked(600);
    assert!(health.explain(0, 1_000, 1_000).is_busy(), "the call stood in the backlog");
    assert_eq!(health.skipped(1_000, 9_000), None, "this process may have been stopped");
    assert!(!health.explain(600, 1_000, 1_600).is_busy());
    assert!(health.skipped(1_000, 1_600).is_some());
    assert!(health.skipped(3_000, 3_599).is_none() && health.skipped(3_000, 3_600).is_some());
}

#[test]
fn a_silent_store_is_skipped_until_a_late_answer() {
    let world = World::new(LIMIT, Allow);
    let mut call = world.check("ada", 1);
    world.advance(1_100);
    assert_eq!(done(&mut call).decided_by, Nobody);
    assert!((0..5).all(|_| done(&mut world.check("ada", 1)).is_allowed()));
    assert_eq!((world.open(), world.handle.stats().failed), (1, 6));
    world.answer_all();
    assert_eq!([(); 2].map(|()| world.checked("ada", 1).is_allowed()), [true, false], "the late grant stays");
    assert_eq!(world.warnings(), ["cannot be used, so calls are allowed: no answer after 1000 ms", "works again"]);
}

#[test]
fn a_slow_store_is_busy_for_calls_that_do_not_overlap_until_it_stops_replying() {
    let world = World::new(LIMIT, Allow);
    let timed_out = |key| {
        let mut call = world.check(key, 1);
        world.advance(1_000);
        done(&mut call).decided_by
    };
    let answered_late = |key| {
        let decided_by = timed_out(key);
        world.advance(300);
        world.answer_all();
        world.advance(60_000);
        decided_by
    };
    assert_eq!(["a", "b", "c"].map(answered_late), [Nobody, Local, Local]);
    assert_eq!((["d"; 9].map(timed_out), timed_out("e")), ([Local; 9], Nobody));
    world.answer_all();
    let _ = world.checked("f", 1);
    assert_eq!(timed_out("g"), Local, "one reply in time does not end the slow phase");
    world.answer_all();
    let _ = world.checked("h", 1);
    world.advance(10_000);
    assert_eq!(timed_out("i"), Nobody, "10 seconds without a late reply do");
}

#[test]
fn a_stalled_caller_does_not_make_the_store_slow() {
    let world = World::new(LIMIT, Allow);
    let mut stalled = world.check("ada", 1);
    world.answer_all();
    world.advance(1_200);
    assert_eq!(done(&mut stalled).decided_by, Store);
    assert_eq!(world.server.health.slow_latency_ms(1_000, 1_200), None);
}

#[test]
fn five_lost_connections_start_the_skipping_but_no_error_that_is_answered() {
    let world = World::new(LIMIT, Allow);
    for _ in 0..10 {
        let mut call = world.check("ada", 1);
        world.answer(0, Some(Failure::Error("WRONGTYPE".into())));
        assert_eq!(done(&mut call).decided_by, Nobody);
    }
    world.lose_connections(4);
    sleeps(&mut world.check("ada", 1));
    world.advance(1_000);
    world.lose_connections(1);
    let _ = done(&mut world.check("ada", 1));
    assert_eq!(world.warnings()[1..], ["cannot be used, so calls are allowed: connection refused"]);
}

#[test]
fn a_refusal_answers_its_own_cost_for_a_second_and_larger_ones_while_the_store_is_busy() {
    let world = World::new("sliding 4/hour", Allow);
    assert!(world.checked("ada", 3).is_allowed() && !world.checked("ada", 2).is_allowed());
    world.advance(999);
    assert_eq!(done(&mut world.check("ada", 2)).retry_after_ms, Some(3_599_001));
    let [smaller, larger] = [1, 3].map(|cost| world.check("ada", cost));
    world.advance(1);
    let calls = [smaller, world.check("ada", 2), larger];
    assert_eq!(world.open(), 3);
    world.advance(60_000);
    let answers = calls.map(|mut call| done(&mut call)).map(|made| (made.is_allowed(), made.decided_by));
    assert_eq!(answers, [(true, Local), (false, Store), (false, Store)]);
}

#[test]
fn the_memory_of_refusals_has_a_limit_and_gets_room_again() {
    let world = World::new(LIMIT, Allow);
    let is_remembered = |key: &str| {
        let denied = world.server.counts.stats().denied;
        (0..3).for_each(|_| _ = world.checked(key, 2));
        world.server.counts.stats().denied == denied + 1
    };
    assert_eq!((0..10_001).filter(|key| is_remembered(&key.to_string())).count(), 10_000);
    world.advance(1_000);
    assert!(is_remembered("ada"));
}

#[test]
fn a_request_that_was_never_sent_is_a_timeout_only_behind_a_silent_connection() {
    for (transport, decided_by) in [(Transport::Connections, Nobody), (Transport::UnknownShards, Local)] {
        let world = World::over(transport, LIMIT, Allow);
        let mut call = world.check("ada", 1);
        world.advance(1_000);
        world.drop_unsent();
        assert_eq!(done(&mut call).decided_by, decided_by);
    }
}

#[test]
fn ready_tries_every_50_ms_until_its_timeout() {
    let world = World::new(LIMIT, Allow);
    let mut call = world.handle.start_ready(Some(Duration::from_millis(70)));
    for pause_ms in [50, 20] {
        assert_eq!(call.poll(Waker::noop()), Step::Sleep(Some(70 - world.clock.now_ms())));
        world.answer(0, Some(Failure::Error("LOADING".into())));
        assert_eq!(call.poll(Waker::noop()), Step::Sleep(Some(pause_ms)));
        world.advance(pause_ms);
    }
    assert!(call.wait().unwrap_err().to_string().ends_with("is not ready: LOADING"));
}

#[test]
fn a_warning_says_what_happens_to_calls_and_why() {
    let world = World::new(LIMIT, Deny);
    world.lose_connections(5);
    let _ = done(&mut world.check("ada", 1));
    world.advance(999);
    world.lose_connections(1);
    world.advance(1);
    sleeps(&mut world.wait(1, 500));
    let effects = ["calls are denied", "calls wait for it"];
    assert_eq!(world.warnings(), effects.map(|effect| format!("cannot be used, so {effect}: connection refused")));
}

#[test]
fn a_refund_leaves_the_late_grant_of_another_call_alone() {
    let world = World::new("sliding 5/hour", Allow);
    let mut late = world.check("ada", 2);
    world.advance(sleeps(&mut late));
    assert!(done(&mut late).is_allowed());
    let decision = done(&mut world.check("ada", 1));
    world.handle.start(Operation::Refund { key: "ada".as_key(), decision }, None).wait().unwrap();
    world.answer_all();
    assert_eq!(world.server.counts.remaining("ada"), 3);
}
