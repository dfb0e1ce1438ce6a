//! Enforces the cap on rows exactly.

use crate::sync::{AtomicU64, Ordering};

/// Counts rows. A slot is reserved before each insertion and released after each removal, so the count never exceeds
/// `max`.
pub(super) struct RowCount {
    max: u64,
    reserved: AtomicU64,
}

impl RowCount {
    pub(super) fn new(max: u64) -> RowCount {
        RowCount { max, reserved: AtomicU64::new(0) }
    }

    pub(super) fn max(&self) -> u64 {
        self.max
    }

    /// Reserves a slot if one is free.
    pub(super) fn reserve(&self) -> bool {
        let next = |reserved| if reserved < self.max { Some(reserved + 1) } else { None };
        self.reserved.try_update(Ordering::Relaxed, Ordering::Relaxed, next).is_ok()
    }

    pub(super) fn release(&self, places: u64) {
        if places > 0 {
            self.reserved.fetch_sub(places, Ordering::Relaxed);
        }
    }

    pub(super) fn get(&self) -> u64 {
        self.reserved.load(Ordering::Relaxed)
    }

    pub(super) fn is_full(&self) -> bool {
        self.get() >= self.max
    }
}
