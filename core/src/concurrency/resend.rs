//! Resending the releases that the store has not confirmed.
//!
//! A store with connections of its own does that in a background task. For the others, the renewer does.

use super::release_request::ReleaseRequest;
use super::schedule::Schedule;
use super::store::{Store, sooner};
use crate::driver::{Call, Sleep, Work};
use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::task::Waker;
use core::time::Duration;

/// The time between two rounds, unless the first was answered.
const ROUND_MS: u64 = 250;
/// How many releases a round sends to a store that keeps up.
const PER_ROUND: usize = 512;

/// Sends up to `count` releases that are due, and at least one. Tombstones get only their share of the store.
pub(super) fn send_round(
    store: &Arc<Store>,
    schedule: &Arc<Schedule>,
    count: usize,
    last_round: usize,
) -> Vec<ReleaseRequest> {
    let mut tries = Vec::new();
    let mut sent = 0;
    for number in schedule.releases.due(store.steady_ms()) {
        let Some(next) = ReleaseRequest::resend(store, schedule, number) else { continue };
        // A release that the circuit breaker rejects must not hold up those for other servers.
        if !next.was_sent() {
            tries.push(next);
            continue;
        }
        sent += 1;
        let is_last =
            sent >= count || (next.is_tombstone() && sent >= store.wide.tombstone_share(next.key(), last_round));
        tries.push(next);
        if is_last {
            break;
        }
    }
    tries
}

/// Sends the releases that are due, in rounds.
#[derive(Default)]
pub(super) struct Resender {
    in_flight: Vec<ReleaseRequest>,
    next_round_ms: u64,
    /// How many releases of the last round were answered, and whether the store was too busy for another.
    answered: usize,
    was_busy: bool,
}

impl Resender {
    pub(super) fn spawn(store: &Arc<Store>, schedule: &Arc<Schedule>) {
        let resender = Resender { next_round_ms: store.steady_ms() + ROUND_MS, ..Resender::default() };
        let call = Call::running(BackgroundResender {
            store: Arc::clone(store),
            schedule: Arc::clone(schedule),
            resender,
            has_ended: false,
        });
        let backend = Arc::clone(store.wide.backend());
        let sleep = move |time: Duration| backend.executor().sleep(time.as_millis().try_into().unwrap_or(u64::MAX));
        store.wide.backend().executor().spawn(Box::pin(call.finish(sleep)), u64::MAX);
    }

    /// Returns when to poll again, or `None` if no release is left.
    pub(super) fn poll(
        &mut self,
        store: &Arc<Store>,
        schedule: &Arc<Schedule>,
        max_in_flight: usize,
        waker: &Waker,
    ) -> Option<u64> {
        loop {
            let sleep_ms = self.poll_in_flight(waker);
            if !self.in_flight.is_empty() {
                return sleep_ms.or(Some(ROUND_MS));
            }
            if schedule.releases.stop_if_empty() {
                return None;
            }
            let now_ms = store.steady_ms();
            if self.answered == 0 && now_ms < self.next_round_ms {
                return Some(self.next_round_ms - now_ms);
            }
            let has_kept_up = self.answered > 0 && !self.was_busy;
            let count = if has_kept_up { PER_ROUND } else { PER_ROUND.min(2 * self.answered) };
            let in_flight = send_round(store, schedule, count.min(max_in_flight), self.answered);
            *self = Resender { in_flight, next_round_ms: now_ms + ROUND_MS, answered: 0, was_busy: false };
        }
    }

    pub(super) fn has_in_flight(&self) -> bool {
        !self.in_flight.is_empty()
    }

    fn poll_in_flight(&mut self, waker: &Waker) -> Option<u64> {
        let mut sleep_ms = None;
        self.in_flight.retain_mut(|sent| match sent.poll(waker) {
            Ok(failure) => {
                match failure {
                    None => self.answered += 1,
                    Some(failure) => self.was_busy |= sent.was_sent() && failure.is_temporary(),
                }
                false
            }
            Err(Sleep(wait_ms)) => {
                sleep_ms = sooner(sleep_ms, wait_ms);
                true
            }
        });
        sleep_ms
    }
}

struct BackgroundResender {
    store: Arc<Store>,
    schedule: Arc<Schedule>,
    resender: Resender,
    has_ended: bool,
}

impl Work<()> for BackgroundResender {
    fn poll(&mut self, waker: &Waker) -> Result<(), Sleep> {
        let sleep_ms = self.resender.poll(&self.store, &self.schedule, PER_ROUND, waker);
        self.has_ended = sleep_ms.is_none();
        if self.has_ended { Ok(()) } else { Err(Sleep(sleep_ms)) }
    }
}

impl Drop for BackgroundResender {
    fn drop(&mut self) {
        // Its runtime has shut down or could not start, so the next release tries again.
        if !self.has_ended {
            self.schedule.releases.lose_timer();
        }
    }
}
