//! The log of a sliding window during one operation: the older grants in their tree, and a copy of the newest ones.
//!
//! A check changes only the copy and the tree's range. A refund of an older grant writes to the tree immediately. If
//! the process dies during that write, the permits have moved to a later grant, and count until that one expires.
//!
//! A merge also writes to the tree immediately. Each write leaves a valid log with all permits, because the charge may
//! never be stored: the process can die, or retry after the file has grown.

use super::table::Table;
use super::tree::{LEAF, Tree};
use ratelimit_core::records::{Grant, GrantList};
use smallvec::SmallVec;
use std::cell::{Cell, RefCell};
use std::ops::Range;

/// A log of up to this many grants needs no tree. They take a fraction of the space in a record.
const SHORT: usize = 2 * LEAF;

/// What the logs of one key share.
pub(crate) struct LogContext<'a> {
    pub(crate) table: RefCell<Table<'a>>,
    /// The slot of the key, 0 for a new one.
    pub(crate) at: usize,
    /// No grant in an intact tree has a later time.
    pub(crate) clock: Cell<u64>,
    pub(crate) is_damaged: Cell<bool>,
}

/// The grants of a record. Only one written for a version 1 file, or by a late charge, can exceed the inline capacity.
pub(crate) type GrantBuffer = SmallVec<Grant, { SHORT + 1 }>;

#[derive(Default)]
pub(crate) struct Grants<'a> {
    place: Option<&'a LogContext<'a>>,
    pub(crate) tree: Tree,
    /// The positions of the tree that still belong to the log.
    kept: Range<u64>,
    /// The newest grants. They are borrowed, because every policy has a log, and each check would copy four buffers.
    buffer: Option<&'a mut GrantBuffer>,
    /// How many of the newest grants go to the tree when the key is stored.
    moving: usize,
}

impl<'a> Grants<'a> {
    pub(crate) fn begin_with(&mut self, place: &'a LogContext<'a>, tree: Tree) {
        (self.place, self.kept, self.tree) = (Some(place), tree.positions.clone(), tree);
    }

    /// Provides the space for the newest grants. The log of a sliding window needs it before any other call.
    pub(crate) fn lend(&mut self, buffer: &'a mut GrantBuffer) {
        self.buffer = Some(buffer);
    }

    #[inline]
    fn newer(&self) -> &[Grant] {
        self.buffer.as_deref().map_or(&[], |buffer| buffer)
    }

    #[inline]
    fn newer_mut(&mut self) -> &mut GrantBuffer {
        self.buffer.as_mut().expect("only a sliding window changes its log")
    }

    fn older(&self) -> usize {
        usize::try_from(self.kept.end - self.kept.start).unwrap_or(0)
    }

    fn len(&self) -> usize {
        self.older() + self.newer().len()
    }

    /// Runs `action` on an older grant's position, and flags the tree as corrupt if it fails.
    fn in_tree<T>(&self, index: usize, action: impl FnOnce(&LogContext<'a>, u64) -> Option<T>) -> Option<T> {
        let place = self.place?;
        let result = action(place, self.kept.start + index as u64);
        if result.is_none() {
            place.is_damaged.set(true);
        }
        result
    }

    fn get_older(&self, index: usize) -> Option<Grant> {
        self.in_tree(index, |place, position| {
            self.tree.get(&place.table.borrow(), place.at, position).filter(|grant| grant.time <= place.clock.get())
        })
    }

    fn set_older(&self, index: usize, grant: Grant) {
        self.in_tree(index, |place, position| self.tree.set(&mut place.table.borrow_mut(), place.at, position, grant));
    }

    /// Chooses the grants that go to the tree because the record has too many; returns whether there are any.
    pub(crate) fn plan_move(&mut self) -> bool {
        // A late charge takes later grants off the tree's end. The tree can grow again once it is stored without them.
        if self.len() > SHORT && self.kept.end == self.tree.positions.end {
            self.moving = self.newer().len().saturating_sub(1) / LEAF * LEAF;
        }
        self.moving > 0
    }

    /// Returns the positions that the tree has after the move, and those of them that belong to the log.
    pub(crate) fn planned(&self) -> (Range<u64>, Range<u64>) {
        let longer = |range: &Range<u64>| range.start..range.end + self.moving as u64;
        (longer(&self.tree.positions), longer(&self.kept))
    }

    /// Moves the grants; returns the tree for the key's new record. `total` is that of the log.
    pub(crate) fn write(&mut self, table: &mut Table<'_>, key: usize, total: u32) -> Option<Tree> {
        for grant in self.buffer.as_mut()?.drain(..std::mem::take(&mut self.moving)) {
            self.tree.push(table, key, grant)?;
            self.kept.end += 1;
        }
        self.tree.part(table, key, &self.kept, self.newer().first().map_or(total, |grant| grant.before))
    }

    /// Frees the nodes that the key's new record does not refer to.
    pub(crate) fn free_unused_nodes(&self, table: &mut Table<'_>, key: usize) -> Option<()> {
        self.tree.each_node_outside(table, key, &self.kept, Table::free_part)
    }
}

impl GrantList for Grants<'_> {
    #[inline]
    fn get(&self, index: usize) -> Option<Grant> {
        match index.checked_sub(self.older()) {
            Some(index) => self.newer().get(index).copied(),
            None => self.get_older(index),
        }
    }

    #[inline]
    fn newest(&self) -> Option<Grant> {
        self.get(self.len().checked_sub(1)?)
    }

    /// Searches exponentially from the front, where a check's result lies however long the log is.
    fn partition_point(&self, holds: impl Fn(&Grant) -> bool) -> usize {
        let (mut low, mut high) = (0, self.len());
        while low < high {
            let index = low.midpoint(high).min(2 * low);
            if self.get(index).is_some_and(|grant| holds(&grant)) {
                low = index + 1;
            } else {
                high = index;
            }
        }
        low
    }

    fn remove_oldest(&mut self, count: usize) {
        let older = count.min(self.older());
        self.kept.start += older as u64;
        let newer = (count - older).min(self.newer().len());
        self.newer_mut().drain(..newer);
    }

    #[inline]
    fn push(&mut self, grant: Grant) {
        self.newer_mut().push(grant);
    }

    fn each_after(&mut self, index: usize, mut change: impl FnMut(&mut Grant)) {
        let (first, older) = (index + 1, self.older());
        for index in first..older {
            let Some(mut grant) = self.get_older(index) else { return };
            change(&mut grant);
            self.set_older(index, grant);
        }
        self.newer_mut().iter_mut().skip(first.saturating_sub(older)).for_each(change);
    }

    fn remove(&mut self, index: usize) {
        if let Some(index) = index.checked_sub(self.older()) {
            self.newer_mut().remove(index);
            return;
        }
        for later in index + 1..self.older() {
            let Some(grant) = self.get_older(later) else { return };
            self.set_older(later - 1, grant);
        }
        self.kept.end -= 1;
    }

    fn merge_into_next(&mut self, index: usize) {
        let (Some(mut emptied), Some(next)) = (self.get(index), self.get(index + 1)) else { return };
        let merged = Grant { time: next.time, before: emptied.before };
        if index + 1 >= self.older() {
            match index.checked_sub(self.older()) {
                Some(index) => self.newer_mut()[index] = merged,
                None => self.set_older(index, merged),
            }
            return self.remove(index + 1);
        }
        self.set_older(index + 1, merged);
        // The empty grant moves to the front, which is near however long the log is. It takes its predecessor's time
        // before its permits, so that these never count longer.
        for earlier in (0..index).rev() {
            let Some(grant) = self.get_older(earlier) else { return };
            self.set_older(earlier + 1, Grant { time: grant.time, ..emptied });
            self.set_older(earlier + 1, grant);
            emptied = grant;
        }
        self.remove_oldest(1);
    }

    fn in_record(&self) -> Range<usize> {
        self.older() + self.moving..self.len()
    }
}
