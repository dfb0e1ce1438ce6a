//! The releases that the store has not confirmed. Each is resent until it does, or its grant has expired.
//!
//! A store with connections of its own does that in a background task. For the others, the renewer does.

use super::Places;
use super::grants::Receipt;
use super::release::Try;
use super::renewal::Schedule;
use super::time::sooner;
use crate::driver::{Call, Step, Work};
use crate::key::OwnedKey;
use crate::sync::Lock;
use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::task::Waker;
use core::time::Duration;
use core::{fmt, mem};

/// The time between two rounds, unless the first was answered.
const ROUND_MS: u64 = 250;
/// How many releases a round sends to a store that keeps up.
const PER_ROUND: usize = 512;
/// Further releases get only their first try. Tombstones can fill only half of the queue.
const MAX_RELEASES: usize = 20_000;

#[derive(Clone)]
pub(super) struct Unconfirmed {
    pub(super) number: u64,
    pub(super) key: OwnedKey,
    pub(super) receipt: Receipt,
    /// When it is given up.
    pub(super) ends_ms: u64,
}

/// The queue of releases. All times are steady.
#[derive(Default)]
pub struct Releases(Lock<Queue>);

#[derive(Default)]
struct Queue {
    entries: BTreeMap<u64, Entry>,
    /// Whether a [`Resender`] will look at the queue again.
    has_timer: bool,
}

struct Entry {
    release: Unconfirmed,
    queued_ms: u64,
    /// Whether it frees what a failed attempt may have taken. That store has just failed, so an exit does not wait for it.
    follows_failure: bool,
    state: Delivery,
}

#[derive(Clone, Copy)]
pub(super) enum Delivery {
    InFlight {
        until_ms: u64,
    },
    Due {
        since_ms: u64,
    },
    /// The circuit breaker has rejected its last try.
    Postponed {
        since_ms: u64,
    },
}

impl Delivery {
    fn due_ms(self) -> u64 {
        match self {
            Delivery::InFlight { until_ms } => until_ms,
            Delivery::Due { since_ms } | Delivery::Postponed { since_ms } => since_ms,
        }
    }
}

impl fmt::Debug for Releases {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Releases")
    }
}

impl Releases {
    /// Returns whether a release that was queued after this time is still on its way to a store that may work.
    #[must_use]
    pub fn has_pending_since(&self, since_ms: u64) -> bool {
        let is_pending = |entry: &Entry| {
            entry.queued_ms > since_ms && !entry.follows_failure && !matches!(entry.state, Delivery::Postponed { .. })
        };
        self.0.lock().entries.values().any(is_pending)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.lock().entries.is_empty()
    }

    /// Queues a release. Returns whether the caller has to start or wake a [`Resender`].
    pub(super) fn add(&self, release: Unconfirmed, state: Delivery, now_ms: u64) -> bool {
        let mut queue = self.0.lock();
        let max_releases = if release.receipt.is_tombstone() { MAX_RELEASES / 2 } else { MAX_RELEASES };
        if queue.entries.len() < max_releases {
            let follows_failure = matches!(state, Delivery::Due { .. });
            queue.entries.insert(release.number, Entry { release, queued_ms: now_ms, follows_failure, state });
        }
        !mem::replace(&mut queue.has_timer, true)
    }

    /// Records the failure of a try.
    pub(super) fn retry(&self, number: u64, state: Delivery) {
        if let Some(entry) = self.0.lock().entries.get_mut(&number) {
            entry.state = state;
        }
    }

    pub(super) fn remove(&self, number: u64) {
        self.0.lock().entries.remove(&number);
    }

    /// Forgets the releases that are over, and returns the numbers of those to send: the longest due first, and
    /// tombstones last.
    fn due(&self, now_ms: u64) -> Vec<u64> {
        let mut due = BTreeSet::new();
        self.0.lock().entries.retain(|number, entry| {
            let is_due = entry.state.due_ms() <= now_ms;
            let is_lost =
                matches!(entry.state, Delivery::InFlight { .. }) && !entry.release.receipt.can_repeat_release();
            let is_over = now_ms >= entry.release.ends_ms || (is_due && is_lost);
            if is_due && !is_over {
                due.insert((entry.release.receipt.is_tombstone(), entry.state.due_ms(), *number));
            }
            !is_over
        });
        due.into_iter().map(|(.., number)| number).collect()
    }

    /// Takes a release for another try, unless another thread has done so.
    pub(super) fn take(&self, number: u64, now_ms: u64, deadline_ms: u64) -> Option<Unconfirmed> {
        let mut queue = self.0.lock();
        let entry = queue.entries.get_mut(&number).filter(|entry| entry.state.due_ms() <= now_ms)?;
        entry.state = Delivery::InFlight { until_ms: now_ms + deadline_ms };
        Some(entry.release.clone())
    }

    /// Returns whether the queue is empty. If so, the next release starts a timer again.
    fn stop_if_empty(&self) -> bool {
        let mut queue = self.0.lock();
        queue.has_timer = !queue.entries.is_empty();
        !queue.has_timer
    }
}

impl Places {
    /// Returns the queue of this limit's releases, if the store's own threads send them.
    #[must_use]
    pub fn background_releases(&self) -> Option<&Arc<Releases>> {
        self.has_store_timers().then_some(&self.schedule.releases)
    }
}

/// Sends up to `count` releases that are due, and at least one. Tombstones get only their share of the store.
pub(super) fn send_round(places: &Arc<Places>, schedule: &Arc<Schedule>, count: usize, last_round: usize) -> Vec<Try> {
    let mut tries = Vec::new();
    let mut sent = 0;
    for number in schedule.releases.due(places.steady_ms()) {
        let Some(next) = Try::resend(places, schedule, number) else { continue };
        // A release that the circuit breaker rejects must not hold up those for other servers.
        if !next.was_sent() {
            tries.push(next);
            continue;
        }
        sent += 1;
        let is_last =
            sent >= count || (next.is_tombstone() && sent >= places.wide.tombstone_share(next.key(), last_round));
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
    in_flight: Vec<Try>,
    next_round_ms: u64,
    /// How many releases of the last round were answered, and whether the store was too busy for another.
    answered: usize,
    was_busy: bool,
}

impl Resender {
    pub(super) fn spawn(places: &Arc<Places>) {
        let resender = Resender { next_round_ms: places.steady_ms() + ROUND_MS, ..Resender::default() };
        let call = Call::running(BackgroundResender { places: Arc::clone(places), resender, has_ended: false });
        let backend = Arc::clone(places.wide.backend());
        let sleep = move |time: Duration| backend.executor().sleep(time.as_millis().try_into().unwrap_or(u64::MAX));
        places.wide.backend().executor().spawn(Box::pin(call.finish(sleep)), u64::MAX);
    }

    /// Returns when to poll again, or `None` if no release is left.
    pub(super) fn poll(
        &mut self,
        places: &Arc<Places>,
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
            let now_ms = places.steady_ms();
            if self.answered == 0 && now_ms < self.next_round_ms {
                return Some(self.next_round_ms - now_ms);
            }
            let has_kept_up = self.answered > 0 && !self.was_busy;
            let count = if has_kept_up { PER_ROUND } else { PER_ROUND.min(2 * self.answered) };
            let in_flight = send_round(places, schedule, count.min(max_in_flight), self.answered);
            *self = Resender { in_flight, next_round_ms: now_ms + ROUND_MS, answered: 0, was_busy: false };
        }
    }

    fn poll_in_flight(&mut self, waker: &Waker) -> Option<u64> {
        let mut sleep_ms = None;
        self.in_flight.retain_mut(|sent| match sent.poll::<()>(waker) {
            Ok(failure) => {
                match failure {
                    None => self.answered += 1,
                    Some(failure) => self.was_busy |= sent.was_sent() && failure.is_temporary(),
                }
                false
            }
            Err(Step::Sleep(wait_ms)) => {
                sleep_ms = sooner(sleep_ms, wait_ms);
                true
            }
            Err(Step::Done(())) => false,
        });
        sleep_ms
    }
}

struct BackgroundResender {
    places: Arc<Places>,
    resender: Resender,
    has_ended: bool,
}

impl Work<()> for BackgroundResender {
    fn poll(&mut self, waker: &Waker) -> Result<(), Step<()>> {
        let sleep_ms = self.resender.poll(&self.places, &self.places.schedule, PER_ROUND, waker);
        self.has_ended = sleep_ms.is_none();
        if self.has_ended { Ok(()) } else { Err(Step::Sleep(sleep_ms)) }
    }
}

impl Drop for BackgroundResender {
    fn drop(&mut self) {
        // Its runtime has shut down or could not start, so the next release tries again.
        if !self.has_ended {
            self.places.schedule.releases.0.lock().has_timer = false;
        }
    }
}
