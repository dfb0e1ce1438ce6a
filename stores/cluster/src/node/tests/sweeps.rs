//! The leader sweeps a large table in slices.

use super::group::{Group, id};
use super::rules::{limit, take, tick_on_time};
use crate::book::SWEEP_ROWS;
use crate::call::Limit;
use crate::node::Input;

const KEYS: usize = 2 * SWEEP_ROWS + 1;

/// Returns a full table of a follower's keys, 1 ms before their window ends.
fn full(policy: &str) -> (Group, Limit) {
    let (mut group, limit) = (Group::new(2, KEYS as u64), limit(policy));
    (0..KEYS).for_each(|number| assert!(take(&mut group, 1, &limit, &number.to_string()).is_allowed()));
    tick_on_time(&mut group, 999);
    (group, limit)
}

fn keys(group: &Group) -> [usize; 2] {
    [0, 1].map(|process| group.nodes[process].books.len())
}

#[test]
fn a_sweep_removes_one_slice_per_step_and_continues_without_calls() {
    let (mut group, limit) = full("1/s");
    group.now.unix_ms += 1;
    assert!(take(&mut group, 1, &limit, "0").is_allowed(), "a row that is yet to be removed counts as new");
    assert_eq!(keys(&group), [KEYS - SWEEP_ROWS; 2]);
    group.step(0, Input::Tick);
    assert_eq!(keys(&group), [1; 2]);
    assert!(!take(&mut group, 1, &limit, "0").is_allowed());
}

#[test]
fn a_sweep_without_calls_ends_soon() {
    let (mut group, _) = full("1/s");
    tick_on_time(&mut group, 1);
    assert_eq!(keys(&group), [KEYS - SWEEP_ROWS; 2]);
    tick_on_time(&mut group, 50);
    assert_eq!(keys(&group), [0; 2]);
}

#[test]
fn a_new_key_in_a_full_table_gets_the_idle_row_of_a_later_slice() {
    let (mut group, limit) = full("sliding 2/s");
    (1..KEYS).for_each(|number| _ = take(&mut group, 1, &limit, &number.to_string()));
    group.now.unix_ms += 1;
    assert!(take(&mut group, 1, &limit, "new").is_allowed());
    assert!(!take(&mut group, 1, &limit, "newer").is_allowed());
}

#[test]
fn a_leader_that_steps_down_during_a_sweep_drops_the_books_that_it_has_not_visited() {
    let (mut group, limit) = full("1/s");
    group.now.unix_ms += 1;
    let _ = take(&mut group, 0, &limit, "own");
    assert!(group.nodes[0].books.owners().contains(&id(1)));
    group.nodes[0].enter_waiting();
    assert_eq!(keys(&group)[0], 1);
}
