//! Threads and tasks that wait by the system clock, or by a manual one.

use super::limiter;
use ratelimit_core::{Decision, Limiter, WaitError};
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

fn is_granted(answer: Result<Decision, WaitError>) -> bool {
    answer.is_ok_and(|decision| decision.is_allowed())
}

#[test]
fn every_one_of_many_threads_gets_its_permits() {
    let limiter: Limiter = "bucket 5 + 2000/second".parse().expect("a policy");
    thread::scope(|scope| {
        let threads: Vec<_> = (0..32)
            .map(|number| {
                let (limiter, key) = (&limiter, if number % 2 == 0 { "ada" } else { "bob" });
                scope.spawn(move || {
                    (0..20).all(|_| is_granted(limiter.consume_blocking(key, 1, Some(Duration::from_secs(60)))))
                })
            })
            .collect();
        assert!(threads.into_iter().all(|thread| thread.join().expect("no panic")));
    });
    assert_eq!((limiter.stats().allowed, limiter.stats().denied), (640, 0));
}

#[test]
fn threads_are_served_in_the_order_in_which_they_came() {
    let (limiter, clock) = limiter("1/minute");
    assert!(limiter.allow("ada"));
    let served = Mutex::new(Vec::new());
    thread::scope(|scope| {
        let queue = ratelimit_core::queue::Permits::queue(&limiter);
        for number in 0..10 {
            let (limiter, served) = (&limiter, &served);
            scope.spawn(move || {
                assert!(is_granted(limiter.consume_blocking("ada", 1, None)));
                served.lock().expect("no panic").push(number);
            });
            while queue.waiters() <= number {
                thread::yield_now();
            }
        }
        for left in (0..10).rev() {
            clock.advance(60_000).expect("in range");
            while queue.waiters() > left || served.lock().expect("no panic").len() < 10 - left {
                thread::yield_now();
            }
        }
    });
    assert_eq!(served.into_inner().expect("no panic"), (0..10).collect::<Vec<_>>());
}

#[test]
fn a_thread_that_waits_holds_no_other_key_and_ends_when_the_limiter_is_closed() {
    let (limiter, _) = limiter("1/minute");
    assert!(limiter.allow("ada"));
    thread::scope(|scope| {
        let waits = scope.spawn(|| limiter.consume_blocking("ada", 1, Some(Duration::from_secs(60))));
        while ratelimit_core::queue::Permits::queue(&limiter).is_idle() {
            thread::yield_now();
        }
        assert!(limiter.allow("bob"));
        assert!(is_granted(limiter.consume_blocking("cleo", 1, None)));
        limiter.close();
        assert_eq!(waits.join().expect("no panic"), Err(WaitError::Closed));
    });
    assert_eq!(limiter.consume_blocking("dan", 1, None), Err(WaitError::Closed));
    assert!(limiter.allow("dan"), "checks go on");
}

#[cfg(feature = "tokio")]
#[tokio::test]
async fn a_task_waits_with_the_timer_of_tokio_and_takes_nothing_if_it_is_dropped() {
    let limiter: Limiter = "bucket 1 + 20/second".parse().expect("a policy");
    assert!(limiter.block("ada", 3_600_000).expect("in range").blocked);
    let dropped = tokio::time::timeout(Duration::ZERO, limiter.consume("ada", 1, None)).await;
    assert!(dropped.is_err());
    assert!(limiter.reset("ada") && limiter.allow("ada"));
    let (one, other) = tokio::join!(limiter.consume("ada", 1, None), limiter.consume("ada", 1, None));
    assert!(is_granted(one) && is_granted(other));
    assert_eq!(limiter.stats().allowed, 3);
}
