//! A map from keys to rows that grows in small steps. Rehashing millions of keys at once would look like a pause.

use super::backup::Backup;
use super::row::Row;
use crate::call::StoredKey;
use hashbrown::HashTable;
use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

/// An insertion copies at most one chunk, and rehashes at most one shard.
const CHUNK_ROWS: usize = 1 << 12;
const SHARDS: usize = 64;

#[derive(Debug)]
struct Entry {
    hash: u64,
    key: StoredKey,
    row: Row,
}

/// Rows have positions from 0. A removal moves the last row into the gap, so rows only move towards the start.
#[derive(Debug)]
pub(super) struct Rows {
    /// All but the last are full, and none is empty.
    chunks: Vec<Vec<Entry>>,
    /// The position of each key.
    shards: Vec<HashTable<usize>>,
    hasher: RandomState,
    /// The positions of the rows that have had a backup with debt.
    debtors: BTreeSet<usize>,
}

/// Uses the middle of the hash, because `HashTable` uses both ends.
fn shard(hash: u64) -> usize {
    usize::from(hash.to_le_bytes()[4]) % SHARDS
}

fn entry(chunks: &[Vec<Entry>], at: usize) -> &Entry {
    &chunks[at / CHUNK_ROWS][at % CHUNK_ROWS]
}

impl Rows {
    pub(super) fn new() -> Rows {
        let shards = vec![HashTable::new(); SHARDS];
        Rows { chunks: Vec::new(), shards, hasher: RandomState::new(), debtors: BTreeSet::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.chunks.last().map_or(0, |last| (self.chunks.len() - 1) * CHUNK_ROWS + last.len())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    fn find(&self, hash: u64, key: &StoredKey) -> Option<usize> {
        self.shards[shard(hash)].find(hash, |at| entry(&self.chunks, *at).key == *key).copied()
    }

    pub(super) fn position(&self, key: &StoredKey) -> Option<usize> {
        self.find(self.hasher.hash_one(key), key)
    }

    pub(super) fn at(&self, at: usize) -> (&StoredKey, &Row) {
        let Entry { key, row, .. } = entry(&self.chunks, at);
        (key, row)
    }

    pub(super) fn at_mut(&mut self, at: usize) -> &mut Row {
        &mut self.chunks[at / CHUNK_ROWS][at % CHUNK_ROWS].row
    }

    pub(super) fn get(&self, key: &StoredKey) -> Option<&Row> {
        self.position(key).map(|at| self.at(at).1)
    }

    pub(super) fn get_mut(&mut self, key: &StoredKey) -> Option<&mut Row> {
        self.position(key).map(|at| self.at_mut(at))
    }

    /// Returns the row of a key. A new key gets an empty one at the end.
    pub(super) fn get_or_insert(&mut self, key: StoredKey) -> &mut Row {
        let hash = self.hasher.hash_one(&key);
        let at = self.find(hash, &key).unwrap_or_else(|| {
            let at = self.len();
            self.chunks.resize_with(at / CHUNK_ROWS + 1, Vec::new);
            self.chunks[at / CHUNK_ROWS].push(Entry { hash, key, row: Row::default() });
            self.shards[shard(hash)].insert_unique(hash, at, |at| entry(&self.chunks, *at).hash);
            at
        });
        self.at_mut(at)
    }

    pub(super) fn remove_at(&mut self, at: usize) -> Option<(StoredKey, Row)> {
        let hash = entry(&self.chunks, at).hash;
        self.shards[shard(hash)].find_entry(hash, |found| *found == at).ok()?.remove();
        let mut removed = self.chunks.last_mut()?.pop()?;
        self.chunks.pop_if(|chunk| chunk.is_empty());
        let last = self.len();
        self.debtors.remove(&at);
        if self.debtors.remove(&last) {
            self.debtors.insert(at);
        }
        if at < last {
            *self.shards[shard(removed.hash)].find_mut(removed.hash, |found| *found == last)? = at;
            std::mem::swap(&mut removed, &mut self.chunks[at / CHUNK_ROWS][at % CHUNK_ROWS]);
        }
        Some((removed.key, removed.row))
    }

    pub(super) fn retain(&mut self, mut keep: impl FnMut(&mut Row) -> bool) {
        for at in (0..self.len()).rev() {
            if !keep(self.at_mut(at)) {
                self.remove_at(at);
            }
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&StoredKey, &Row)> {
        self.chunks.iter().flatten().map(|entry| (&entry.key, &entry.row))
    }

    /// Must be called for each backup that a key's row gets.
    pub(super) fn note_backup(&mut self, key: &StoredKey, backup: Option<&Arc<Backup>>) {
        if backup.is_some_and(|backup| !backup.debts.is_empty()) {
            self.get_or_insert(key.clone());
            self.debtors.extend(self.position(key));
        }
    }

    /// Visits the rows whose backups may hold debt. Visiting all rows would pause each new leader of a large table.
    pub(super) fn for_each_debtor(&mut self, mut visit: impl FnMut(&mut Row)) {
        self.debtors.iter().for_each(|at| visit(&mut self.chunks[at / CHUNK_ROWS][at % CHUNK_ROWS].row));
    }
}

#[cfg(test)]
mod tests {
    use super::{Arc, Backup, CHUNK_ROWS, Rows, SHARDS, StoredKey};
    use crate::book::Buckets;
    use crate::node::NodeId;
    use crate::random::Random;
    use indexmap::IndexSet;
    use ratelimit_core::AsKey;

    #[test]
    fn only_debtors_are_visited_even_after_rows_have_moved() {
        let debts = vec![(NodeId { started_ms: 1, random: 1 }, Buckets { clock_ms: 0, taken: Vec::new() })];
        let (mut rows, backup) = (Rows::new(), Arc::new(Backup { blocked_until_ms: None, debts }));
        for (name, has_debt) in [("a", true), ("b", false), ("c", true), ("d", false)] {
            let key = StoredKey::new(name.as_key());
            rows.get_or_insert(key.clone());
            rows.note_backup(&key, has_debt.then_some(&backup));
        }
        rows.remove_at(0);
        rows.remove_at(1);
        let mut visited = Vec::new();
        rows.for_each_debtor(|row| visited.push(std::ptr::from_ref(row)));
        assert_eq!(visited, [std::ptr::from_ref(rows.get(&StoredKey::new("c".as_key())).unwrap())]);
    }

    #[test]
    fn rows_keep_the_order_of_an_index_set_in_small_allocations() {
        let (mut rows, mut expected, mut random) = (Rows::new(), IndexSet::new(), Random(1));
        for _ in 0..30_000 {
            let key = StoredKey::new(random.below(20_000).to_string().as_key());
            assert_eq!(rows.position(&key), expected.get_index_of(&key));
            match rows.position(&key).filter(|_| random.one_in(2)) {
                Some(at) => assert_eq!(rows.remove_at(at).map(|(key, _)| key), expected.swap_remove_index(at)),
                None => _ = (rows.get_or_insert(key.clone()), expected.insert(key)),
            }
        }
        assert!(rows.iter().map(|(key, _)| key).eq(&expected));
        assert!(rows.chunks.len() > 2 && rows.chunks.iter().all(|chunk| chunk.capacity() <= CHUNK_ROWS));
        assert!(rows.shards.iter().all(|shard| shard.len() < 2 * rows.len() / SHARDS));
        rows.retain(|_| false);
        assert!(rows.is_empty() && rows.shards.iter().all(|shard| shard.is_empty()));
    }
}
