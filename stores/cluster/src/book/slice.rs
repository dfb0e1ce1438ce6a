//! Reads the books in chunks, while they keep changing.

use super::Books;
use super::row::Row;
use crate::call::{Limit, StoredKey};
use crate::node::{Book, NodeId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A search for backups continues in a later step after this many keys, so that no step looks like a pause.
const MAX_KEYS_PER_STEP: usize = 50_000;

/// What is left to read: the first `tables` limiters, and of the last of them the first `rows` keys.
///
/// Reading goes from the end to the start. A removal moves keys only towards the start, so none is missed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cursor {
    tables: u32,
    rows: u32,
}

impl Cursor {
    pub(crate) const START: Cursor = Cursor { tables: u32::MAX, rows: u32::MAX };
}

impl Books {
    /// Returns whether the encoded books exceed `bytes`.
    pub(crate) fn exceed(&self, bytes: usize) -> bool {
        let mut rows = self.tables.values().flat_map(|table| table.rows.iter());
        rows.try_fold(bytes, |left, (key, row)| left.checked_sub(size(key, row))).is_none()
    }

    /// Returns the shares of these keys and about `bytes` of others, by their process, and what is left to read.
    pub(crate) fn slice(
        &self,
        at: Cursor,
        keys: &[(Limit, StoredKey)],
        mut bytes: usize,
    ) -> (BTreeMap<NodeId, Book>, Option<Cursor>) {
        let mut books = BTreeMap::new();
        for (limit, key) in keys {
            if let Some(row) = self.tables.get(limit).and_then(|table| table.rows.get(key)) {
                copy(limit, key, row, &mut books);
            }
        }
        for (place, limit, key, row) in self.rows_from(at) {
            if bytes == 0 {
                return (books, Some(place));
            }
            bytes = bytes.saturating_sub(size(key, row));
            copy(limit, key, row, &mut books);
        }
        (books, None)
    }

    /// Returns up to `most` keys that have a backup, and what is left to read.
    pub(crate) fn backed_up(&self, at: Cursor, most: usize) -> (Vec<(Limit, StoredKey)>, Option<Cursor>) {
        let mut keys = Vec::new();
        for (read, (place, limit, key, row)) in self.rows_from(at).enumerate() {
            if keys.len() == most || read == MAX_KEYS_PER_STEP {
                return (keys, Some(place));
            }
            keys.extend(row.has_backup().then(|| (limit.clone(), key.clone())));
        }
        (keys, None)
    }

    fn rows_from(&self, at: Cursor) -> impl Iterator<Item = (Cursor, &Limit, &StoredKey, &Row)> {
        let tables = self.tables[..self.tables.len().min(at.tables as usize)].iter().enumerate().rev();
        tables.flat_map(move |(index, (limit, table))| {
            let tables = count(index);
            let rows = if tables == at.tables { table.len().min(at.rows as usize) } else { table.len() };
            let rows = (0..rows).rev().map(|index| (index, table.rows.at(index)));
            rows.map(move |(index, (key, row))| (Cursor { tables, rows: count(index) }, limit, key, row))
        })
    }
}

/// Returns how many items there are up to this one.
fn count(index: usize) -> u32 {
    u32::try_from(index + 1).unwrap_or(u32::MAX)
}

fn size(key: &StoredKey, row: &Row) -> usize {
    row.shares.iter().map(|(_, share)| key.size() + share.size()).sum()
}

fn copy(limit: &Limit, key: &StoredKey, row: &Row, books: &mut BTreeMap<NodeId, Book>) {
    for (owner, share) in &row.shares {
        let (book, share) = (books.entry(*owner).or_default(), (key.clone(), share.clone()));
        match book.last_mut() {
            Some((last, shares)) if last == limit => shares.push(share),
            _ => book.push((limit.clone(), vec![share])),
        }
    }
}
