//! The queue by itself.

use super::error::WaitError;
use super::line::{Place, Queue, Turn};
use alloc::sync::Arc;
use core::task::Waker;

const NEVER: u64 = u64::MAX;

fn join(queue: &Arc<Queue>, key: &str, deadline_ms: u64) -> Result<Place, WaitError> {
    queue.join(key, deadline_ms, queue.max_waiters, None)
}

#[test]
fn a_refund_during_a_try_is_not_lost() {
    let queue = Queue::new(10);
    let place = join(&queue, "ada", NEVER).expect("there is room");
    assert_eq!(place.turn(0, Waker::noop()), Turn::Try);
    queue.wake("ada");
    assert!(place.record_denial(1_000, false));
    assert_eq!(place.turn(0, Waker::noop()), Turn::Try, "the refund was forgotten");
    assert!(place.record_denial(1_000, false));
    assert_eq!(place.turn(0, Waker::noop()), Turn::Sleep { until_ms: Some(1_000) });
}

#[test]
fn a_try_after_the_deadline_is_not_made() {
    let queue = Queue::new(10);
    let place = join(&queue, "ada", 500).expect("there is room");
    assert_eq!(place.turn(0, Waker::noop()), Turn::Try);
    assert!(!place.record_denial(501, false));
    assert_eq!(place.turn(0, Waker::noop()), Turn::Sleep { until_ms: Some(500) });
    assert_eq!(place.turn(500, Waker::noop()), Turn::Try, "a caller that stays has one more try at its deadline");
}

/// A stuck caller in front holds the others for 10 ms longer than they want to wait, not for ever.
#[test]
fn a_deadline_holds_behind_a_caller_that_does_not_move() {
    let queue = Queue::new(10);
    let _stuck = join(&queue, "ada", NEVER).expect("there is room");
    let place = join(&queue, "ada", 500).expect("there is room");
    assert_eq!(place.turn(500, Waker::noop()), Turn::Sleep { until_ms: Some(510) });
    assert_eq!(place.turn(510, Waker::noop()), Turn::TimedOut);
}

#[test]
fn a_forked_process_forgets_the_callers_of_its_parent() {
    let queue = Queue::new(2);
    queue.enter_process(1);
    let [first, second] = ["ada", "ada"].map(|key| join(&queue, key, NEVER).expect("there is room"));
    assert_eq!(join(&queue, "ada", NEVER).map(drop), Err(WaitError::TooManyWaiters { max_waiters: 2 }));
    queue.enter_process(1);
    assert_eq!(queue.waiters(), 2);
    queue.enter_process(2);
    assert_eq!(queue.waiters(), 0);
    let child = join(&queue, "ada", NEVER).expect("there is room");
    assert_eq!(child.turn(0, Waker::noop()), Turn::Try);
    drop(child);
    assert_eq!(second.turn(0, Waker::noop()), Turn::Try, "a caller that goes on joins again");
    drop((first, second));
    assert!(queue.is_idle());
}

#[test]
fn the_first_process_keeps_the_callers_that_already_wait() {
    let queue = Queue::new(2);
    let _place = join(&queue, "ada", NEVER).expect("there is room");
    queue.adopt_process(1);
    queue.enter_process(1);
    assert_eq!(queue.waiters(), 1);
}

#[test]
fn a_child_forgets_the_callers_of_a_parent_that_never_named_its_process() {
    let queue = Queue::new(2);
    let _place = join(&queue, "ada", NEVER).expect("there is room");
    queue.enter_process(2);
    assert_eq!(queue.waiters(), 0);
}
