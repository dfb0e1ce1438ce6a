//! Waiters in one sorted list. A `BTreeMap` is quicker for thousands of waiters, but adds 3.8 kB to the
//! WebAssembly module, or 5 % of the smallest worker.

use super::state::{At, Waiter};
use alloc::vec::Vec;
use core::ops::{Bound, Range, RangeBounds};

/// The waiters of a queue without `std`, with the methods of a `BTreeMap`.
#[derive(Default)]
pub(super) struct Waiters(Vec<(At, Waiter)>);

impl Waiters {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn contains_key(&self, at: &At) -> bool {
        self.get(at).is_some()
    }

    pub(super) fn get(&self, at: &At) -> Option<&Waiter> {
        self.range(*at..).next().filter(|(found, _)| *found == at).map(|(_, waiter)| waiter)
    }

    pub(super) fn get_mut(&mut self, at: &At) -> Option<&mut Waiter> {
        let index = self.index(at);
        self.0.get_mut(index).filter(|(found, _)| found == at).map(|(_, waiter)| waiter)
    }

    /// Returns the waiters of `from..` or `..before`.
    pub(super) fn range(&self, range: impl RangeBounds<At>) -> impl DoubleEndedIterator<Item = (&At, &Waiter)> {
        let start = if let Bound::Included(from) = range.start_bound() { self.index(from) } else { 0 };
        let end = if let Bound::Excluded(before) = range.end_bound() { self.index(before) } else { self.0.len() };
        self.0[start..end].iter().map(|(at, waiter)| (at, waiter))
    }

    pub(super) fn range_mut(&mut self, range: Range<At>) -> impl Iterator<Item = (&At, &mut Waiter)> {
        self.iter_mut().filter(move |(at, _)| range.contains(at))
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = (&At, &mut Waiter)> {
        self.0.iter_mut().map(|(at, waiter)| (&*at, waiter))
    }

    /// Adds a waiter that is not there yet.
    pub(super) fn insert(&mut self, at: At, waiter: Waiter) {
        self.0.insert(self.index(&at), (at, waiter));
    }

    pub(super) fn remove(&mut self, at: &At) -> Option<Waiter> {
        self.get(at)?;
        let (_, waiter) = self.0.remove(self.index(at));
        if self.0.is_empty() {
            self.0 = Vec::new();
        }
        Some(waiter)
    }

    /// Returns the index of the first waiter that is not before `at`.
    #[inline(never)]
    fn index(&self, at: &At) -> usize {
        self.0.partition_point(|(other, _)| other < at)
    }
}
