//! A queue of short-lived items, addressed by IDs that are never reused.

use alloc::collections::VecDeque;

pub(super) struct Recent<T> {
    first: u64,
    items: VecDeque<Option<T>>,
}

impl<T> Recent<T> {
    pub(super) fn add(&mut self, item: T) -> u64 {
        self.items.push_back(Some(item));
        self.first + self.items.len() as u64 - 1
    }

    pub(super) fn get(&mut self, number: u64) -> Option<&mut T> {
        self.place(number)?.as_mut()
    }

    pub(super) fn remove(&mut self, number: u64) -> Option<T> {
        let item = self.place(number)?.take();
        while let Some(None) = self.items.front() {
            self.items.pop_front();
            self.first += 1;
        }
        item
    }

    /// Removes the oldest item if it has expired.
    pub(super) fn remove_oldest(&mut self, has_ended: impl FnOnce(&T) -> bool) -> Option<T> {
        has_ended(self.get(self.first)?).then(|| self.remove(self.first))?
    }

    fn place(&mut self, number: u64) -> Option<&mut Option<T>> {
        self.items.get_mut(usize::try_from(number.checked_sub(self.first)?).ok()?)
    }
}

impl<T> Default for Recent<T> {
    fn default() -> Recent<T> {
        Recent { first: 0, items: VecDeque::new() }
    }
}
