//! The reservations of a limit in memory. Each counts in its key's row like a lease, until its release or expiry.

use super::rows::{Bound, RowId, Rows};
use crate::decision::Kind;
use crate::driver::LeaseId;
use crate::key::KeyRef;
use crate::sync::{AtomicU64, Lock, Ordering};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

#[derive(Default)]
pub(super) struct Reserved {
    /// Locked before the rows.
    table: Lock<Table>,
    /// The first expiry, or 0 if there are no reservations. It is read without the lock.
    next_expiry_ms: AtomicU64,
}

#[derive(Default)]
struct Table {
    /// Each with its row and its expiry. An ID is unique among all keys.
    by_id: BTreeMap<LeaseId, (RowId, u64)>,
    by_expiry: BTreeSet<(u64, LeaseId)>,
}

impl Table {
    fn remove(&mut self, id: LeaseId) -> Option<RowId> {
        let (row, expires_ms) = self.by_id.remove(&id)?;
        self.by_expiry.remove(&(expires_ms, id));
        Some(row)
    }
}

impl Reserved {
    pub(super) fn next_expiry_ms(&self) -> Option<u64> {
        Some(self.next_expiry_ms.load(Ordering::Relaxed)).filter(|expires_ms| *expires_ms > 0)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.next_expiry_ms().is_none()
    }

    pub(super) fn has_unexpired(&self, now_ms: u64) -> bool {
        self.table.lock().by_expiry.last().is_some_and(|(expires_ms, _)| *expires_ms > now_ms)
    }

    /// Forgets all reservations, whose rows the ledger invalidates.
    pub(super) fn clear(&self) {
        self.update(|table| *table = Table::default());
    }

    fn update<T>(&self, change: impl FnOnce(&mut Table) -> T) -> T {
        let mut table = self.table.lock();
        let result = change(&mut table);
        self.next_expiry_ms.store(table.by_expiry.first().map_or(0, |(expires_ms, _)| *expires_ms), Ordering::Relaxed);
        result
    }

    /// Creates a reservation within the bound, or renews it. Returns the places that the key holds.
    pub(super) fn reserve(
        &self,
        rows: &Rows,
        key: KeyRef<'_>,
        id: LeaseId,
        bound: Bound,
        expires_ms: u64,
    ) -> Result<u32, Kind> {
        let held = self.update(|table| {
            let (row, held) = match table.remove(id) {
                Some(row) => (row, rows.held(key)),
                None => rows.add(key, bound)?,
            };
            table.by_id.insert(id, (row, expires_ms));
            table.by_expiry.insert((expires_ms, id));
            Ok(held)
        })?;
        // A waiter under a lower limit may have gone to sleep when there was no expiry to wait for.
        rows.wake_key(key);
        Ok(held)
    }

    pub(super) fn release(&self, rows: &Rows, id: LeaseId) {
        if let Some(row) = self.update(|table| table.remove(id)) {
            rows.remove(row, None);
        }
    }

    #[inline]
    pub(super) fn expire(&self, rows: &Rows, now_ms: u64) {
        if self.next_expiry_ms().is_none_or(|expires_ms| now_ms < expires_ms) {
            return;
        }
        let mut expired = Vec::new();
        self.update(|table| {
            while let Some(&(expires_ms, id)) = table.by_expiry.first()
                && expires_ms <= now_ms
            {
                expired.extend(table.remove(id));
            }
        });
        for row in expired {
            rows.remove(row, None);
        }
    }
}
