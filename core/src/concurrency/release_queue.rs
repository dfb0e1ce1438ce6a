//! The releases that the store has not confirmed. Each stays until it does, or its grant has expired.

use super::grants::StoredLease;
use crate::key::OwnedKey;
use crate::sync::Lock;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::{fmt, mem};

/// Further releases get only their first try. Tombstones can fill only half of the queue.
const MAX_RELEASES: usize = 20_000;

#[derive(Clone)]
pub(super) struct UnconfirmedRelease {
    pub(super) number: u64,
    pub(super) key: OwnedKey,
    pub(super) stored: StoredLease,
    /// The event loop of its lease.
    pub(super) loop_id: u64,
    /// When it is given up.
    pub(super) ends_ms: u64,
}

/// The queue of releases. All times are steady.
#[derive(Default)]
pub struct Releases(Lock<Queue>);

#[derive(Default)]
struct Queue {
    entries: BTreeMap<u64, Entry>,
    /// Whether a resender will look at the queue again.
    has_timer: bool,
}

struct Entry {
    release: UnconfirmedRelease,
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

    /// Returns whether a release keeps the renewer of an event loop from ending.
    ///
    /// One that is in flight needs the renewer of its own loop, in case it fails. One that has to be resent keeps every
    /// renewer, because nobody knows which of their loops will last.
    pub(super) fn need_renewer(&self, loop_id: u64, now_ms: u64) -> bool {
        self.0.lock().entries.values().any(|entry| {
            let is_in_flight = matches!(entry.state, Delivery::InFlight { until_ms } if now_ms < until_ms);
            !is_in_flight || entry.release.loop_id == loop_id
        })
    }

    /// Queues a release. Returns whether the caller has to start or wake a resender.
    pub(super) fn add(&self, release: UnconfirmedRelease, state: Delivery, now_ms: u64) -> bool {
        let mut queue = self.0.lock();
        let max_releases = if release.stored.is_tombstone() { MAX_RELEASES / 2 } else { MAX_RELEASES };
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
    pub(super) fn due(&self, now_ms: u64) -> Vec<u64> {
        let mut due = BTreeSet::new();
        self.0.lock().entries.retain(|number, entry| {
            let is_due = entry.state.due_ms() <= now_ms;
            let is_lost =
                matches!(entry.state, Delivery::InFlight { .. }) && !entry.release.stored.can_repeat_release();
            let is_over = now_ms >= entry.release.ends_ms || (is_due && is_lost);
            if is_due && !is_over {
                due.insert((entry.release.stored.is_tombstone(), entry.state.due_ms(), *number));
            }
            !is_over
        });
        due.into_iter().map(|(.., number)| number).collect()
    }

    /// Takes a release for another try, unless another thread has done so.
    pub(super) fn take(&self, number: u64, now_ms: u64, deadline_ms: u64) -> Option<UnconfirmedRelease> {
        let mut queue = self.0.lock();
        let entry = queue.entries.get_mut(&number).filter(|entry| entry.state.due_ms() <= now_ms)?;
        entry.state = Delivery::InFlight { until_ms: now_ms + deadline_ms };
        Some(entry.release.clone())
    }

    /// Returns whether the queue is empty. If so, the next release starts a timer again.
    pub(super) fn stop_if_empty(&self) -> bool {
        let mut queue = self.0.lock();
        queue.has_timer = !queue.entries.is_empty();
        !queue.has_timer
    }

    /// Records that the resender is gone, so that the next release starts another.
    pub(super) fn lose_timer(&self) {
        self.0.lock().has_timer = false;
    }
}
