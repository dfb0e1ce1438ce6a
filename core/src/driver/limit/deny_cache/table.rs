//! The hash table of the deny cache. A key has an entry while it has a denial, a block or a request in flight.
//!
//! A field that ends in `_seq` is a sequence number: a reading of the cache's logical clock, or 0 for "never".

use super::Ticket;
use super::denial::CachedDenial;
use crate::hash::Seed;
use crate::key::{KeyRef, LONG, StoredKey};
use crate::view::{Limits, Refills};
use hashbrown::HashTable;

/// A key in a form of fixed size, with its hash. A key of more than 64 bytes is replaced by its digest.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Id {
    pub(super) hash: u64,
    words: [u64; LONG],
    /// The key's length and kind.
    tag: u64,
}

impl Id {
    pub(super) fn new(key: KeyRef<'_>, seed: &Seed) -> Id {
        let key = StoredKey::<LONG>::of_any_length(key);
        Id { hash: seed.hash(key.used_words()).wrapping_add(key.tag), words: key.words, tag: key.tag }
    }
}

/// A block that the store has reported.
#[derive(Clone, Copy, Default)]
pub(super) struct Block {
    /// The end of the block by the clock of this process. This estimate can be too late, but not too early.
    pub(super) until_ms: u64,
    /// When the last reply that reported the block was observed.
    pub(super) seen_seq: u64,
    /// When this process last sent the block, or 0 if it has only seen the block in replies.
    pub(super) made_seq: u64,
}

/// A lockout that this process has started: a block of the key in response to a denied check.
#[derive(Clone, Copy)]
pub(super) struct StartedLockout {
    pub(super) until_ms: u64,
    /// When the request for the block succeeded or failed. `None` until then.
    pub(super) result_seq: Option<u64>,
}

/// The state of one key.
#[derive(Default)]
pub(super) struct Entry {
    pub(super) id: Id,
    /// The store's last denial.
    pub(super) denial: Option<CachedDenial>,
    /// The block that the store has reported.
    pub(super) block: Option<Block>,
    /// The end of an *unconfirmed* block: one whose request has failed, and which waits to be resent.
    pub(super) unconfirmed_until_ms: Option<u64>,
    /// The view that made that block. A block refills the key's buckets, so it is resent at the same rates.
    pub(super) unconfirmed_limits: Limits,
    /// The number of requests in flight. The fields below only serve to detect events that race with those requests.
    pub(super) requests: u32,
    /// When this process last learned that it may have taken permits, or blocked the key.
    pub(super) taken_seq: u64,
    /// When the store last confirmed such a write, and the highest rates at which those writes have refilled the key.
    refilled_seq: u64,
    highest_refills: Refills,
    /// When this process last returned permits, by a refund, a release or a reset.
    pub(super) returned_seq: u64,
    /// When a `reset` or `clear` last started.
    pub(super) reset_began_seq: u64,
    /// When a `reset` or `clear` last started or ended.
    pub(super) reset_seq: u64,
    /// The last lockout, so that concurrent denials start only one.
    pub(super) lockout: Option<StartedLockout>,
}

impl Entry {
    pub(super) fn has_block(&self) -> bool {
        self.block.is_some() || self.unconfirmed_until_ms.is_some()
    }

    pub(super) fn blocked_until_ms(&self) -> u64 {
        self.block.map(|block| block.until_ms).max(self.unconfirmed_until_ms).unwrap_or(0)
    }

    /// Records a write that may have made the wait longer than the cached denial says.
    pub(super) fn note_taken(&mut self, sequence: u64) {
        self.taken_seq = sequence;
        self.stop_repeating();
    }

    /// Records a confirmed write through a view with these rates. It can shorten the wait of a slower view.
    pub(super) fn note_refilled(&mut self, refills: Refills, sequence: u64) {
        self.denial.take_if(|denial| refills.exceeds(denial.limits.refills));
        self.refilled_seq = sequence;
        self.highest_refills = self.highest_refills.highest(refills);
    }

    /// Returns whether the key may have regained permits while a request was in flight: by a refund, a release or a
    /// reset, or by a write through a faster view.
    pub(super) fn has_gained_since(&self, ticket: &Ticket) -> bool {
        let was_refilled = self.refilled_seq > ticket.number && self.highest_refills.exceeds(ticket.limits.refills);
        was_refilled || self.returned_seq >= ticket.number
    }

    /// Keeps the denial for the local fallback, but no longer lets it answer a check in place of the store.
    pub(super) fn stop_repeating(&mut self) {
        if let Some(denial) = &mut self.denial {
            denial.is_repeatable = false;
        }
    }

    /// Forgets the key's denial, blocks and lockout, because a reset starts at the sequence number `number`.
    pub(super) fn begin_reset(&mut self, number: u64) {
        *self = Entry { id: self.id, requests: self.requests, reset_began_seq: number, ..Entry::default() };
        self.end_reset(number, number);
    }

    /// Records the end of the reset that started at `number`, and forgets the denial and the block cached meanwhile.
    ///
    /// Their requests may have reached the store before the reset. A block stays only if this process sent it after the
    /// reset had started.
    pub(super) fn end_reset(&mut self, number: u64, sequence: u64) {
        self.denial = None;
        self.returned_seq = sequence;
        self.reset_seq = sequence;
        self.block.take_if(|block| block.made_seq < number);
    }

    fn is_needed(&self) -> bool {
        self.requests > 0 || self.denial.is_some() || self.has_block()
    }

    /// Returns what the entry adds to [`Table::denials`] and [`Table::blocks`].
    fn counts(&self) -> [usize; 2] {
        [self.denial.is_some().into(), self.block.is_some().into()]
    }
}

#[derive(Default)]
pub(super) struct Table {
    entries: HashTable<Entry>,
    /// How many entries have a denial.
    pub(super) denials: usize,
    /// How many entries have a block that the store has reported.
    pub(super) blocks: usize,
}

impl Table {
    pub(super) fn get(&self, id: &Id) -> Option<&Entry> {
        self.entries.find(id.hash, |entry| entry.id == *id)
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter()
    }

    /// Changes the entry of a key. A new key starts with an empty entry, and an entry that is no longer needed is removed.
    pub(super) fn update<T>(&mut self, id: &Id, change: impl FnOnce(&mut Entry) -> T) -> T {
        let mut entry = self.remove(id);
        let result = change(&mut entry);
        self.insert(entry);
        result
    }

    pub(super) fn update_all(&mut self, mut change: impl FnMut(&mut Entry)) {
        self.denials = 0;
        self.blocks = 0;
        self.entries.retain(|entry| {
            change(entry);
            let [denials, blocks] = entry.counts();
            self.denials += denials;
            self.blocks += blocks;
            entry.is_needed()
        });
        if self.entries.is_empty() {
            // `retain` does not free the table's memory.
            self.entries = HashTable::new();
        }
    }

    fn remove(&mut self, id: &Id) -> Entry {
        let Ok(found) = self.entries.find_entry(id.hash, |entry| entry.id == *id) else {
            return Entry { id: *id, ..Entry::default() };
        };
        let (entry, _) = found.remove();
        let [denials, blocks] = entry.counts();
        self.denials -= denials;
        self.blocks -= blocks;
        entry
    }

    fn insert(&mut self, entry: Entry) {
        if entry.is_needed() {
            let [denials, blocks] = entry.counts();
            self.denials += denials;
            self.blocks += blocks;
            self.entries.insert_unique(entry.id.hash, entry, |entry| entry.id.hash);
        }
    }
}
