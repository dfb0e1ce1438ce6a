//! Permits that a call of this process has taken or requested, and may still roll back.
//!
//! A denial that such permits may have caused proves nothing about its key. So it starts no lockout, and ends no wait
//! early. The taker has a [`Hold`], and whoever may be denied has a [`Watch`]. A check in memory or in a file cannot wait
//! for the outcome, so it leaves its lockout to the taker. Only a plain `Limiter::check` always locks out.

use super::line::{Queue, QueueKey};
use crate::decision::DecidedBy;
use crate::key::KeyRef;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::task::Waker;
use hashbrown::HashTable;

/// The keys that have a hold or a watch.
#[derive(Default)]
pub(super) struct Provisional {
    entries: HashTable<Entry>,
    /// A logical clock, which numbers holds and watches.
    sequence: u64,
    /// After a fork, holds and watches up to this number belong to the parent process.
    forgotten: u64,
}

#[derive(Default)]
struct Entry {
    key: u64,
    /// How many holds and watches it has.
    users: u32,
    /// The holds that may still be kept, oldest first. Each says whether it is [late](Queue::hold_late).
    open: Vec<(u64, bool)>,
    /// How many holds are being rolled back, and the sequence number at which the last rollback ended.
    returning: u32,
    returned: u64,
    /// Each waker is called when no hold up to its number is open, or a rollback starts.
    wakers: Vec<(u64, Waker)>,
    /// A lockout that starts when all holds up to this number are kept, and its length in milliseconds.
    deferred: Option<(u64, u64)>,
}

impl Entry {
    fn has_returned_since(&self, since: u64) -> bool {
        self.returning > 0 || self.returned > since
    }

    fn is_in_doubt(&self, since: u64, by: DecidedBy) -> bool {
        self.has_returned_since(since) || self.is_open_until(u64::MAX, (by == DecidedBy::Store).then_some(u64::MAX))
    }

    /// Late holds count only up to `late_until`, if at all.
    fn is_open_until(&self, until: u64, late_until: Option<u64>) -> bool {
        let mut open = self.open.iter().take_while(|(number, _)| *number <= until);
        open.any(|(number, is_late)| !is_late || Some(*number) <= late_until)
    }
}

impl Provisional {
    fn entry(&mut self, key: u64) -> Option<&mut Entry> {
        self.entries.find_mut(key, |entry| entry.key == key)
    }

    /// Adds a hold that may be late, or with `None` a watch. Returns its number.
    fn enter(&mut self, key: u64, is_late: Option<bool>) -> u64 {
        self.sequence += 1;
        let entry = self.entries.entry(key, |entry| entry.key == key, |entry| entry.key);
        let entry = entry.or_insert_with(|| Entry { key, ..Entry::default() }).into_mut();
        entry.users += 1;
        entry.open.extend(is_late.map(|is_late| (self.sequence, is_late)));
        self.sequence
    }

    /// Removes a user. The entry that it returns has wakers, so it must be dropped without the lock.
    fn leave(&mut self, key: u64) -> Option<Entry> {
        let mut found = self.entries.find_entry(key, |entry| entry.key == key).ok()?;
        found.get_mut().users -= 1;
        let entry = (found.get().users == 0).then(|| found.remove().0);
        if self.entries.is_empty() && self.entries.capacity() > KEPT_CAPACITY {
            self.entries = HashTable::new();
        }
        entry
    }

    fn unless_forgotten(&mut self, number: u64) -> Option<&mut Provisional> {
        (number > self.forgotten).then_some(self)
    }

    /// Forgets the holds and watches of the parent process. Their wakers belong to threads that do not exist here.
    pub(super) fn forget(&mut self) {
        core::mem::forget(core::mem::take(&mut self.entries));
        self.sequence += 1;
        self.forgotten = self.sequence;
    }
}

/// An empty table keeps room for this many keys, so that a single caller does not allocate it for each call.
const KEPT_CAPACITY: usize = 8;

impl Queue {
    /// Starts a hold. Call it before the request that takes the permits is sent.
    pub(crate) fn hold(self: &Arc<Queue>, key: KeyRef<'_>) -> Hold {
        let key = self.key(key);
        Hold { number: key.enter_provisional(Some(false)), key, is_returning: false }
    }

    /// Starts a late hold: one for a request whose grant may arrive after its caller has left. Only the store counts those
    /// permits, so denials of the local fallback ignore it.
    pub(crate) fn hold_late(self: &Arc<Queue>, key: KeyRef<'_>) -> Hold {
        let key = self.key(key);
        Hold { number: key.enter_provisional(Some(true)), key, is_returning: false }
    }

    /// Starts a watch. Call it before the request that may be denied is sent.
    pub(crate) fn watch(self: &Arc<Queue>, key: KeyRef<'_>) -> Watch {
        let key = self.key(key);
        Watch { since: key.enter_provisional(None), key, until: None }
    }

    /// Returns whether the key has provisional permits, or has had some rolled back since `watch` began.
    pub(crate) fn is_in_doubt(&self, key: KeyRef<'_>, watch: Option<&Watch>, by: DecidedBy) -> bool {
        let (key, since) = (self.hash(key), watch.map_or(u64::MAX, |watch| watch.since));
        self.update(|state| {
            let entry = state.provisional.as_mut().and_then(|provisional| provisional.entry(key));
            entry.is_some_and(|entry| entry.is_in_doubt(since, by))
        })
    }

    /// Leaves the lockout of a denied check to [`Hold::keep`]. Returns false if the key has no provisional permits.
    pub(crate) fn defer_lockout(&self, key: KeyRef<'_>, for_ms: u64) -> bool {
        let key = self.hash(key);
        self.update(|state| {
            let Some(entry) = state.provisional.as_mut().and_then(|it| it.entry(key)) else { return false };
            if let (Some((newest, _)), 0) = (entry.open.last(), entry.returning) {
                entry.deferred.get_or_insert((*newest, for_ms));
            }
            entry.is_in_doubt(u64::MAX, DecidedBy::Store)
        })
    }
}

/// Provisional permits of one call. Dropping it means that they were kept or never granted, unless it
/// [`will_return`](Hold::will_return) them.
pub(crate) struct Hold {
    key: QueueKey,
    number: u64,
    is_returning: bool,
}

impl Hold {
    /// Declares that the permits will be rolled back. Drop the hold once that is done.
    pub(crate) fn will_return(&mut self) {
        if !core::mem::replace(&mut self.is_returning, true) {
            self.update(&mut |entry, _| (entry.returning, entry.deferred) = (entry.returning + 1, None));
        }
    }

    /// Declares that the permits stay taken. Returns the length of a deferred lockout that the caller must start now.
    pub(crate) fn keep(self) -> Option<u64> {
        let mut due = None;
        self.update(&mut |entry, _| {
            if entry.deferred.is_some_and(|(until, _)| !entry.is_open_until(until, None)) {
                due = entry.deferred.take();
            }
        });
        due.map(|(_, for_ms)| for_ms)
    }

    /// Closes the hold if it is open, applies `change`, and wakes the watches that no longer need to wait.
    fn update(&self, change: &mut dyn FnMut(&mut Entry, u64)) {
        let due = self.key.queue.update(|state| {
            let provisional = state.provisional.as_mut()?.unless_forgotten(self.number)?;
            provisional.sequence += 1;
            let (now, entry) = (provisional.sequence, provisional.entry(self.key.hash)?);
            if let Ok(index) = entry.open.binary_search_by_key(&self.number, |(number, _)| *number) {
                entry.open.remove(index);
            }
            change(entry, now);
            let oldest = entry.open.first().filter(|_| entry.returning == 0).map_or(u64::MAX, |(number, _)| *number);
            let due = entry.wakers.partition_point(|(until, _)| *until < oldest);
            Some(entry.wakers.drain(..due).collect::<Vec<_>>())
        });
        due.into_iter().flatten().for_each(|(_, waker)| waker.wake());
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        let is_returning = self.is_returning;
        self.update(&mut |entry, now| {
            if is_returning {
                (entry.returning, entry.returned) = (entry.returning - 1, now);
            }
        });
        self.key.leave_provisional(self.number);
    }
}

/// Finds out whether provisional permits have caused the denial of one request.
pub(crate) struct Watch {
    key: QueueKey,
    since: u64,
    /// The newest hold that the denial can have counted.
    until: Option<u64>,
}

impl Watch {
    /// Returns whether the denial stands: no permits that it may have counted come back. Returns `None` as long as some
    /// are provisional, and calls the waker when that changes. Call it only once the request is denied.
    ///
    /// At the last poll, late holds that began after the watch count as kept.
    pub(crate) fn poll_denial_stands(&mut self, by: DecidedBy, is_last: bool, waker: &Waker) -> Option<bool> {
        self.key.queue.update(|state| {
            let provisional = state.provisional.get_or_insert_default();
            let until = *self.until.get_or_insert(provisional.sequence);
            let Some(entry) = provisional.entry(self.key.hash) else { return Some(true) };
            if entry.has_returned_since(self.since) {
                return Some(false);
            }
            // Otherwise a client of a slow store could avoid its lockout by sending more checks.
            let late_until = if is_last { self.since } else { until };
            if !entry.is_open_until(until, (by == DecidedBy::Store).then_some(late_until)) {
                return Some(true);
            }
            let index = entry.wakers.partition_point(|(other, _)| *other <= until);
            entry.wakers.insert(index, (until, waker.clone()));
            None
        })
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.key.leave_provisional(self.since);
    }
}

impl QueueKey {
    fn enter_provisional(&self, is_late: Option<bool>) -> u64 {
        self.queue.update(|state| state.provisional.get_or_insert_default().enter(self.hash, is_late))
    }

    fn leave_provisional(&self, number: u64) {
        drop(self.queue.update(|state| state.provisional.as_mut()?.unless_forgotten(number)?.leave(self.hash)));
    }
}
