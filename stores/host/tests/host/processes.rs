//! Several processes use one file.

use crate::common::{BUCKET, Calls, DEADLINE, LOG, open, options};
use crate::worker::{self, WINDOWS};
use ratelimit_any::{AsKey, Handle, Kind, Limiter, ManualClock};
use ratelimit_core::driver::Step;
use ratelimit_core::queue::{self, Permits, Waiting};
use std::sync::Arc;
use std::task::Waker;

#[test]
fn processes_together_take_exactly_the_limit() {
    for (limit, expected) in [(BUCKET, 10_000), (LOG, 300)] {
        let folder = tempfile::tempdir().unwrap();
        let mut children: Vec<_> = (0..8).map(|_| worker::start(&format!("check {limit}"), folder.path())).collect();
        let allowed: Vec<_> = children.iter_mut().map(worker::result).collect();
        assert_eq!(allowed.iter().sum::<u64>(), expected, "{limit}: {allowed:?}");
        assert!(children.iter_mut().all(|child| child.wait().unwrap().success()));
        // The counts stay when all processes have ended.
        assert_eq!(open(folder.path(), limit, 100).remaining("ada").wait().unwrap(), 0);
    }
}

#[test]
fn processes_together_store_exactly_max_identities() {
    let folder = tempfile::tempdir().unwrap();
    let mut children: Vec<_> = (0..8).map(|own| worker::start(&format!("fill {own}"), folder.path())).collect();
    let allowed: Vec<_> = children.iter_mut().map(worker::result).collect();
    assert!(children.iter_mut().all(|child| child.wait().unwrap().success()));
    assert_eq!(allowed.iter().sum::<u64>(), 1_000, "{allowed:?}");
    let limiter = open(folder.path(), BUCKET, 1_000);
    assert_eq!((limiter.len(), limiter.check("new").wait().kind), (1_000, Kind::Saturated));
}

#[test]
fn limiters_and_threads_of_one_process_share_the_counts() {
    let folder = tempfile::tempdir().unwrap();
    let limiters = [open(folder.path(), BUCKET, 100), open(folder.path(), BUCKET, 100)];
    let count = |limiter: &Handle| (0..4_000).filter(|_| limiter.allow("ada")).count();
    let [first, second] = &limiters;
    let allowed: usize = std::thread::scope(|scope| {
        let threads = [first, second, first, second].map(|limiter| scope.spawn(move || count(limiter)));
        threads.into_iter().map(|thread| thread.join().unwrap()).sum()
    });
    assert_eq!(allowed, 10_000);
}

/// The processes have no queue together, so nobody is promised a turn.
#[test]
fn threads_that_wait_in_two_processes_share_the_permits() {
    let folder = tempfile::tempdir().unwrap();
    let limiter = open(folder.path(), WINDOWS, 100);
    let first_window = limiter.now_ms() / 100;
    let mut children = [0, 1].map(|_| worker::start("wait .", folder.path()));
    worker::start_together(&mut children, folder.path());
    let permits = children.each_mut().map(worker::result);
    println!("{permits:?}");
    assert!(children.iter_mut().all(|child| child.wait().unwrap().success()));
    assert_eq!(permits.iter().sum::<u64>(), 300);
    // Each of the 20 threads has taken one more permit.
    let windows = limiter.now_ms() / 100 - first_window + 1;
    assert!(windows >= 32, "320 permits in {windows} windows");
    assert!(permits.iter().all(|own| *own >= 60), "{permits:?} permits");
}

#[test]
fn a_forked_process_does_not_wait_for_the_threads_of_its_parent() {
    let limiter: Limiter = "sliding 5/hour".parse().unwrap();
    // What a child finds after the fork: a caller in front that is not there.
    limiter.queue().enter_process(u32::MAX);
    assert!(limiter.allow("ada"));
    let mut of_parent = Waiting::new("ada", 5, None).unwrap();
    assert!(matches!(of_parent.poll(&limiter, Waker::noop()), Ok(queue::Step::Sleep { .. })));
    let handle = Handle::from(Arc::new(limiter));
    assert!(handle.consume("ada", 1, Some(DEADLINE)).wait().unwrap().is_allowed());
}

#[test]
fn a_waiting_call_notices_another_reset_within_a_minute() {
    let (folder, clock) = (tempfile::tempdir().unwrap(), ManualClock::default());
    let options = options(folder.path(), "test").deadline(DEADLINE).clock(clock.clone());
    let [own, other] = [(); 2].map(|()| options.open_str("sliding 1/hour").unwrap());
    assert!(other.allow("ada"));
    let mut waiting = own.wait("ada".as_key(), 1, None);
    assert!(matches!(waiting.poll(Waker::noop()), Step::Sleep(_)));
    assert!(other.reset("ada").wait().unwrap());
    clock.advance(59_999).unwrap();
    assert!(matches!(waiting.poll(Waker::noop()), Step::Sleep(_)), "nothing tells this process of the reset");
    clock.advance(1).unwrap();
    assert!(matches!(waiting.poll(Waker::noop()), Step::Done(Ok(decision)) if decision.is_allowed()));
}

#[test]
fn a_waiting_call_needs_no_timer_of_a_minute_in_memory() {
    let limiter: Limiter = "sliding 1/hour".parse().unwrap();
    let now_ms = limiter.clock().now_ms();
    assert!(limiter.check_at("ada", now_ms, 1).unwrap().is_allowed());
    let step = Waiting::new("ada", 1, None).unwrap().poll_at(&limiter, now_ms, Waker::noop());
    assert_eq!(step, Ok(queue::Step::Sleep { wait_ms: Some(3_600_000) }));
}
