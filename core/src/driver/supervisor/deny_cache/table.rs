//! The keys in the deny cache. A key has an entry while it has a denial, a block or a request in flight.

use super::denial::CachedDenial;
use crate::hash::Seed;
use crate::key::{KeyRef, LONG, StoredKey};
use hashbrown::HashTable;

/// A key of a fixed size, with its hash.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Id {
    pub(super) hash: u64,
    words: [u64; LONG],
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
    /// The end of the block by the clock of this process. It is an estimate that errs late.
    pub(super) until_ms: u64,
    /// When the last reply with it was observed.
    pub(super) seen: u64,
    /// When this process last sent it, or 0.
    pub(super) made: u64,
}

/// The last lockout that a denial in this process has started.
#[derive(Clone, Copy)]
pub(super) struct StartedLockout {
    pub(super) until_ms: u64,
    /// When its block was confirmed or missed the store.
    pub(super) settled: Option<u64>,
}

/// The state of one key. Each "when" without a unit is a sequence number of the cache: a logical clock, not a time.
#[derive(Default)]
pub(super) struct Entry {
    pub(super) id: Id,
    pub(super) denial: Option<CachedDenial>,
    pub(super) block: Option<Block>,
    /// The end of a block that has missed the store.
    pub(super) unconfirmed_until_ms: Option<u64>,
    /// The requests in flight. The fields below matter only to them.
    pub(super) requests: u32,
    /// When this process last learned that it may have taken permits, and that it has returned some.
    pub(super) taken: u64,
    pub(super) returned: u64,
    /// When a `reset` or `clear` last started, and when one last started or ended.
    pub(super) reset_began: u64,
    pub(super) reset: u64,
    pub(super) lockout: Option<StartedLockout>,
}

impl Entry {
    pub(super) fn has_block(&self) -> bool {
        self.block.is_some() || self.unconfirmed_until_ms.is_some()
    }

    pub(super) fn blocked_until_ms(&self) -> u64 {
        self.block.map(|block| block.until_ms).max(self.unconfirmed_until_ms).unwrap_or(0)
    }

    pub(super) fn note_taken(&mut self, sequence: u64) {
        self.taken = sequence;
        self.denial.iter_mut().for_each(|denial| denial.is_exact = false);
    }

    pub(super) fn begin_reset(&mut self, number: u64) {
        *self = Entry { id: self.id, requests: self.requests, reset_began: number, ..Entry::default() };
        self.end_reset(number, number);
    }

    /// Forgets what requests have shown while the reset with this number was in flight. They may have overtaken it.
    pub(super) fn end_reset(&mut self, number: u64, sequence: u64) {
        (self.denial, self.returned, self.reset) = (None, sequence, sequence);
        self.block.take_if(|block| block.made < number);
    }

    fn is_needed(&self) -> bool {
        self.requests > 0 || self.denial.is_some() || self.has_block()
    }

    fn counts(&self) -> [usize; 2] {
        [self.denial.is_some().into(), self.block.is_some().into()]
    }
}

#[derive(Default)]
pub(super) struct Table {
    entries: HashTable<Entry>,
    /// How many entries have a denial, and how many a block.
    pub(super) denials: usize,
    pub(super) blocks: usize,
}

impl Table {
    pub(super) fn get(&self, id: &Id) -> Option<&Entry> {
        self.entries.find(id.hash, |entry| entry.id == *id)
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter()
    }

    /// Changes the entry of a key, which is empty for a new key. It is stored only as long as it holds something.
    pub(super) fn update<T>(&mut self, id: &Id, change: impl FnOnce(&mut Entry) -> T) -> T {
        let mut entry = self.remove(id);
        let result = change(&mut entry);
        self.insert(entry);
        result
    }

    pub(super) fn update_all(&mut self, mut change: impl FnMut(&mut Entry)) {
        (self.denials, self.blocks) = (0, 0);
        self.entries.retain(|entry| {
            change(entry);
            let [denials, blocks] = entry.counts();
            (self.denials, self.blocks) = (self.denials + denials, self.blocks + blocks);
            entry.is_needed()
        });
        if self.entries.is_empty() {
            self.entries = HashTable::new();
        }
    }

    fn remove(&mut self, id: &Id) -> Entry {
        let Ok(found) = self.entries.find_entry(id.hash, |entry| entry.id == *id) else {
            return Entry { id: *id, ..Entry::default() };
        };
        let (entry, _) = found.remove();
        let [denials, blocks] = entry.counts();
        (self.denials, self.blocks) = (self.denials - denials, self.blocks - blocks);
        entry
    }

    fn insert(&mut self, entry: Entry) {
        if entry.is_needed() {
            let [denials, blocks] = entry.counts();
            (self.denials, self.blocks) = (self.denials + denials, self.blocks + blocks);
            self.entries.insert_unique(entry.id.hash, entry, |entry| entry.id.hash);
        }
    }
}
