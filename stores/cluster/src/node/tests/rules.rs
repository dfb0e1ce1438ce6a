//! Rules that the model does not have.

use super::group::{Group, id};
use crate::call::{Limit, Operation, Reply, StoredKey};
use crate::node::{Input, Mode, Now, Output};
use ratelimit_core::{AsKey, Decision, Policy};

pub(super) fn limit(text: &str) -> Limit {
    Limit::new("test", &Policy::parse_stack(text).unwrap())
}

pub(super) fn key(name: &str) -> StoredKey {
    StoredKey::new(name.as_key())
}

pub(super) fn take(group: &mut Group, process: usize, limit: &Limit, name: &str) -> Decision {
    match group.call(process, limit, None, Operation::Take { key: key(name), cost: 1 }) {
        Reply::Decision(decision) => decision,
        reply => panic!("{reply:?}"),
    }
}

pub(super) fn later(group: &mut Group, ms: u64) {
    // Steps in between, so that no process was paused.
    for _ in 0..ms.div_ceil(100) {
        group.now = Now { unix_ms: group.now.unix_ms + 100, mono_ms: group.now.mono_ms + 100 };
        (0..group.nodes.len()).for_each(|process| group.step(process, Input::Tick));
    }
}

#[test]
fn decisions_are_degraded_for_ten_minutes_after_a_process_was_lost() {
    let (mut group, limit) = (Group::new(3, 10), limit("9/hour"));
    assert!(!take(&mut group, 1, &limit, "ada").degraded);
    group.step(0, Input::Closed(id(2)));
    group.step(0, Input::Down(id(2)));
    assert!(take(&mut group, 1, &limit, "ada").degraded);
    later(&mut group, 599_000);
    assert!(take(&mut group, 0, &limit, "ada").degraded);
    later(&mut group, 2_000);
    assert!(!take(&mut group, 0, &limit, "ada").degraded);
}

#[test]
fn a_process_that_leaves_in_order_degrades_nothing() {
    let (mut group, limit) = (Group::new(3, 10), limit("2/hour"));
    let _ = take(&mut group, 2, &limit, "ada");
    group.step(2, Input::Leave);
    later(&mut group, 200);
    assert_eq!(group.nodes[2].mode, Mode::Left);
    group.step(0, Input::Closed(id(2)));
    group.step(0, Input::Down(id(2)));
    let decision = take(&mut group, 1, &limit, "ada");
    assert_eq!((decision.remaining, decision.degraded), (0, false));
}

#[test]
fn the_leader_leaves_and_the_next_one_counts_for_all() {
    let (mut group, limit) = (Group::new(3, 10), limit("sliding 4/hour"));
    for process in 0..3 {
        let _ = take(&mut group, process, &limit, "ada");
    }
    group.step(0, Input::Leave);
    later(&mut group, 300);
    assert_eq!((group.nodes[0].mode, group.nodes[1].mode), (Mode::Left, Mode::Leading));
    assert_eq!(take(&mut group, 2, &limit, "ada").remaining, 0);
    assert!(!take(&mut group, 1, &limit, "ada").is_allowed());
}

#[test]
fn a_reset_and_a_sweep_remove_a_key_in_all_processes() {
    let (mut group, limit) = (Group::new(3, 10), limit("2/s"));
    let keys = |group: &Group| [0, 1, 2].map(|process| group.nodes[process].books.len());
    for process in 0..3 {
        let _ = take(&mut group, process, &limit, ["ada", "ada", "bob"][process]);
    }
    assert_eq!(keys(&group), [2, 1, 1]);
    assert_eq!(group.call(2, &limit, None, Operation::Reset { key: key("ada") }), Reply::Reset(true));
    assert_eq!(keys(&group), [1, 0, 1]);
    // Nobody calls, but the leader sweeps.
    later(&mut group, 3_000);
    assert_eq!(keys(&group), [0, 0, 0]);
    let _ = take(&mut group, 2, &limit, "eve");
    assert_eq!(keys(&group), [1, 0, 1]);
    assert_eq!(group.call(1, &limit, None, Operation::Clear), Reply::Cleared);
    assert_eq!(keys(&group), [0, 0, 0]);
}

#[test]
fn a_refund_works_in_the_process_that_received_the_permits() {
    let (mut group, limit) = (Group::new(3, 10), limit("bucket 3 + 1/hour"));
    let Decision { cost, at_ms, .. } = take(&mut group, 1, &limit, "ada");
    let refund = || Operation::Refund { key: key("ada"), cost, at_ms };
    assert_eq!(group.call(2, &limit, None, refund()), Reply::Refunded(0));
    assert_eq!(group.call(1, &limit, None, refund()), Reply::Refunded(1));
    assert_eq!(take(&mut group, 2, &limit, "ada").remaining, 2);
}

#[test]
fn a_process_searches_again_after_a_pause_and_decides_only_then() {
    let mut group = Group::new(1, 10);
    group.now.mono_ms += 500;
    assert_eq!(group.nodes[0].step(Input::Tick, group.now), [Output::Search]);
    assert_eq!(group.nodes[0].mode, Mode::Waiting);
    group.step(0, Input::Searched);
    assert_eq!(group.nodes[0].mode, Mode::Leading);
}

#[test]
fn policies_that_are_not_valid_are_refused_and_others_go_on() {
    let mut group = Group::new(2, 10);
    let invalid = Limit::new("test", &[Policy::fixed_window(1, std::time::Duration::ZERO)]);
    let call = Operation::Take { key: key("ada"), cost: 1 };
    assert!(matches!(group.call(1, &invalid, None, call), Reply::Refused(_)));
    assert!(take(&mut group, 1, &limit("1/s"), "ada").is_allowed());
}

#[test]
fn every_process_forgets_a_limiter_without_counts() {
    let mut group = Group::new(2, 10);
    let limiters = |group: &Group| [0, 1].map(|process| group.nodes[process].books.limiters());
    let _ = take(&mut group, 1, &limit("2/s"), "ada");
    assert_eq!(limiters(&group), [1, 1]);
    later(&mut group, 4_000);
    assert_eq!(limiters(&group), [0, 0]);
}

/// Runs the leader's ticks when it asks for them, for so long.
pub(super) fn tick_on_time(group: &mut Group, ms: u64) {
    let end_ms = group.now.mono_ms + ms;
    while group.now.mono_ms < end_ms {
        let wait_ms = group.nodes[0].wake_at_ms().clamp(group.now.mono_ms + 1, end_ms) - group.now.mono_ms;
        group.now = Now { unix_ms: group.now.unix_ms + wait_ms, mono_ms: group.now.mono_ms + wait_ms };
        (0..group.nodes.len()).for_each(|process| group.step(process, Input::Tick));
    }
}
