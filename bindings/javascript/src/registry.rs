//! Objects that JavaScript refers to by numeric ID.

use crate::failure::{Failure, Result};
use alloc::vec::Vec;

/// A slab of items. ID 0 is never used: in JavaScript it marks an item that was removed.
pub(crate) struct Registry<T> {
    items: Vec<Option<T>>,
    vacant: Vec<u32>,
}

impl<T> Registry<T> {
    #[inline(always)]
    pub(crate) fn get(&self, number: u32) -> Result<&T> {
        match self.items.get(place(number)) {
            Some(Some(item)) => Ok(item),
            _ => Err(Failure::disposed()),
        }
    }

    pub(crate) fn get_mut(&mut self, number: u32) -> Result<&mut T> {
        self.items.get_mut(place(number)).and_then(Option::as_mut).ok_or_else(Failure::disposed)
    }

    /// Adds the item that `make` builds from its ID, and returns that ID.
    pub(crate) fn add(&mut self, make: impl FnOnce(u32) -> T) -> u32 {
        let number = self.vacant.pop().unwrap_or_else(|| {
            self.items.push(None);
            u32::try_from(self.items.len()).unwrap_or(u32::MAX)
        });
        self.items[place(number)] = Some(make(number));
        number
    }

    pub(crate) fn remove(&mut self, number: u32) {
        if self.items.get_mut(place(number)).and_then(Option::take).is_some() {
            self.vacant.push(number);
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.items.iter().flatten()
    }

    pub(crate) fn len(&self) -> usize {
        self.items.len() - self.vacant.len()
    }
}

#[inline(always)]
fn place(number: u32) -> usize {
    number.wrapping_sub(1) as usize
}

impl<T> Default for Registry<T> {
    fn default() -> Registry<T> {
        Registry { items: Vec::new(), vacant: Vec::new() }
    }
}
