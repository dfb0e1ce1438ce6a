//! How often calls that wait are woken, and how many of them need a timer.

use super::limiter;
use ratelimit_core::Limiter;
use ratelimit_core::queue::{Step, Waiting};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Wake, Waker};

/// Counts how often a call was woken.
#[derive(Default)]
struct Wakes(AtomicU64);

impl Wake for Wakes {
    fn wake(self: Arc<Wakes>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

struct Call {
    waiting: Waiting,
    wakes: Arc<Wakes>,
    timer_ms: Option<u64>,
    polls: u64,
}

impl Call {
    fn start(limiter: &Limiter, now_ms: u64) -> Call {
        let waiting = Waiting::new("ada", 1, None).expect("1 is in range");
        let mut call = Call { waiting, wakes: Arc::default(), timer_ms: None, polls: 0 };
        call.poll(limiter, now_ms);
        call
    }

    /// Polls the call; returns whether it got its permit.
    fn poll(&mut self, limiter: &Limiter, now_ms: u64) -> bool {
        self.polls += 1;
        let step = self.waiting.poll_at(limiter, now_ms, &Waker::from(Arc::clone(&self.wakes)));
        match step.expect("the limiter is open") {
            Step::Sleep { wait_ms } => {
                self.timer_ms = wait_ms.map(|wait_ms| now_ms + wait_ms);
                false
            }
            Step::Done(decision) => decision.is_allowed(),
        }
    }

    fn wakes(&self) -> u64 {
        self.wakes.0.load(Ordering::Relaxed)
    }
}

#[test]
fn one_call_is_polled_once_before_its_wait_and_once_after_it() {
    let (limiter, _) = limiter("1/second");
    assert!(limiter.allow("ada"));
    let mut call = Call::start(&limiter, 0);
    assert_eq!(call.timer_ms, Some(1_000));
    assert!(call.poll(&limiter, 1_000));
    assert_eq!((call.polls, call.wakes()), (2, 0));
}

/// Only the first call has a timer. Each grant and each call that leaves wakes one other call.
#[test]
fn five_thousand_calls_need_one_timer_and_one_wake_up_for_each_that_leaves() {
    let (limiter, _) = limiter("bucket 1 + 1000/second");
    assert!(limiter.allow("ada"));
    let mut calls: Vec<_> = (0..5_000).map(|_| Call::start(&limiter, 0)).collect();
    let (mut gone, mut wakes) = (0, 0);
    for now_ms in 1..=1_000 {
        assert_eq!(calls.iter().filter(|call| call.timer_ms.is_some()).count(), 1);
        assert!(calls[0].poll(&limiter, now_ms));
        wakes += calls.remove(0).wakes();
        // Every tenth call gives up while it is the first one, or in the middle.
        if now_ms % 10 == 0 {
            wakes += calls.remove(if now_ms % 20 == 0 { 0 } else { 2_000 }).wakes();
            gone += 1;
        }
        gone += 1;
        assert!(!calls[0].poll(&limiter, now_ms));
    }
    wakes += calls.iter().map(Call::wakes).sum::<u64>();
    assert!(wakes <= gone, "{wakes} wake-ups for {gone} calls");
    assert_eq!(limiter.stats().allowed, 1_001);
}
