//! A queue of short-lived items, addressed by IDs that are never reused.

use alloc::collections::VecDeque;

/// A removed item leaves no gap, so one that stays for a long time does not make the queue grow.
pub(super) struct Recent<T> {
    next_number: u64,
    /// Sorted by number. Most items are removed near an end, which moves few others.
    items: VecDeque<(u64, T)>,
}

impl<T> Recent<T> {
    pub(super) fn add(&mut self, item: T) -> u64 {
        let number = self.next_number;
        self.next_number += 1;
        self.items.push_back((number, item));
        number
    }

    pub(super) fn get(&mut self, number: u64) -> Option<&mut T> {
        let (_, item) = self.items.get_mut(self.index(number)?)?;
        Some(item)
    }

    pub(super) fn remove(&mut self, number: u64) -> Option<T> {
        let (_, item) = self.items.remove(self.index(number)?)?;
        Some(item)
    }

    /// Removes the oldest item if it has expired.
    pub(super) fn remove_oldest(&mut self, has_ended: impl FnOnce(&T) -> bool) -> Option<T> {
        let (number, item) = self.items.front()?;
        if has_ended(item) { self.remove(*number) } else { None }
    }

    fn index(&self, number: u64) -> Option<usize> {
        self.items.binary_search_by_key(&number, |(number, _)| *number).ok()
    }
}

impl<T> Default for Recent<T> {
    fn default() -> Recent<T> {
        Recent { next_number: 0, items: VecDeque::new() }
    }
}
