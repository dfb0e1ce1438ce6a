//! A queue of short-lived items, addressed by IDs that are never reused.

use alloc::vec::Vec;

/// The gaps of removed items are closed once they are the majority, so an item that stays does not make the queue grow.
pub(super) struct Recent<T> {
    next_number: u64,
    /// Sorted by number.
    items: Vec<(u64, Option<T>)>,
    gaps: usize,
    /// There are only gaps before this index.
    start: usize,
}

impl<T> Recent<T> {
    pub(super) fn add(&mut self, item: T) -> u64 {
        let number = self.next_number;
        self.next_number += 1;
        self.items.push((number, Some(item)));
        number
    }

    pub(super) fn get(&mut self, number: u64) -> Option<&mut T> {
        self.place(number)?.as_mut()
    }

    pub(super) fn remove(&mut self, number: u64) -> Option<T> {
        let item = self.place(number)?.take()?;
        self.gaps += 1;
        if self.gaps > self.items.len() / 2 {
            self.items.retain(|(_, item)| item.is_some());
            self.gaps = 0;
            self.start = 0;
        }
        Some(item)
    }

    /// Removes the oldest item if it has expired.
    pub(super) fn remove_oldest(&mut self, has_ended: impl FnOnce(&T) -> bool) -> Option<T> {
        loop {
            match self.items.get(self.start)? {
                (_, None) => self.start += 1,
                (number, Some(item)) => return if has_ended(item) { self.remove(*number) } else { None },
            }
        }
    }

    fn place(&mut self, number: u64) -> Option<&mut Option<T>> {
        let index = self.items.binary_search_by_key(&number, |(number, _)| *number).ok()?;
        let (_, item) = self.items.get_mut(index)?;
        Some(item)
    }
}

impl<T> Default for Recent<T> {
    fn default() -> Recent<T> {
        Recent { next_number: 0, items: Vec::new(), gaps: 0, start: 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::Recent;

    #[test]
    fn items_that_stay_keep_their_ids_and_their_order_while_the_gaps_are_closed() {
        let mut recent = Recent::default();
        for item in 0..1_000 {
            assert_eq!(recent.add(item), item);
            if item % 400 != 1 {
                assert_eq!(recent.remove(item), Some(item));
                assert_eq!(recent.remove(item), None);
            }
            assert_eq!(recent.remove_oldest(|_| false), None);
            assert!(recent.items.len() <= 6);
        }
        assert_eq!(recent.get(401), Some(&mut 401));
        assert_eq!([(); 4].map(|()| recent.remove_oldest(|_| true)), [Some(1), Some(401), Some(801), None]);
    }
}
