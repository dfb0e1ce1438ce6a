//! The module `ratelimit_core::queue`.

#![expect(dead_code, reason = "it only has to compile")]

use crate::{is_plain, is_shared};
use ratelimit_core::queue::{Permits, Place, Queue, Step, Turn, Waiting, retry_at, timeout_ms};
use ratelimit_core::{Decision, Error, KeyRef, Limiter, WaitError};
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

struct CustomPermits(Limiter);

impl Permits for CustomPermits {
    fn queue(&self) -> &Arc<Queue> {
        Permits::queue(&self.0)
    }

    fn now_ms(&self) -> u64 {
        Permits::now_ms(&self.0)
    }

    fn attempt(&self, key: KeyRef<'_>, now_ms: u64, cost: u32, take: bool) -> Decision {
        Permits::attempt(&self.0, key, now_ms, cost, take)
    }

    fn count(&self, decision: &Decision) {
        Permits::count(&self.0, decision);
    }

    fn give_back(&self, key: KeyRef<'_>, decision: &Decision) -> u32 {
        Permits::give_back(&self.0, key, decision)
    }
}

fn queue(waker: &Waker) -> Result<Option<u64>, WaitError> {
    is_shared::<(Queue, Place, Waiting)>();
    is_plain::<(Turn, Step)>();
    let _: fn(&Decision, u64) -> Option<u64> = retry_at;
    let _: fn(Option<Duration>) -> u64 = timeout_ms;
    let queue: Arc<Queue> = Queue::new(10_u32);
    let place: Place = queue.join("ada", 5_u64)?;
    let _: [(); 5] =
        [queue.wake("ada"), queue.wake_for_room(), queue.wake_all(), queue.enter_process(1_u32), queue.close()];
    let _: [bool; 4] = [queue.is_closed(), queue.has_waiters("ada"), queue.is_idle(), place.refused(5_u64)];
    let _: usize = queue.waiters();
    Ok(match place.turn(5_u64, waker) {
        Turn::Sleep { until_ms } => until_ms,
        Turn::Try | Turn::TimedOut | Turn::Closed => None,
    })
}

async fn waiting(permits: &CustomPermits, waker: &Waker) -> Result<Option<u64>, WaitError> {
    let new = || -> Result<Waiting, Error> { Waiting::new("ada", 1_u64, Some(Duration::ZERO)) };
    let _: [Result<Decision, WaitError>; 3] = [
        new()?.wait(permits, tokio::time::sleep).await,
        new()?.wait_blocking(permits),
        permits.0.consume_with("ada", 1_u64, Some(Duration::ZERO), tokio::time::sleep).await,
    ];
    let _: (u32, bool) = (new()?.refund(permits), permits.wakes_sleepers());
    let _: Result<Option<Decision>, WaitError> = new()?.block(permits, Duration::ZERO);
    let _: Result<Step, WaitError> = new()?.poll(permits, waker);
    Ok(match new()?.poll_at(permits, 5_u64, waker)? {
        Step::Sleep { wait_ms } => wait_ms,
        Step::Done(Decision { .. }) => None,
    })
}
