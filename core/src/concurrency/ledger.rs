//! What one process knows of a limit without asking the store. All its handles share that.

use super::outage::Outage;
use super::pauses::Pauses;
use super::reserved::Reserved;
use super::rows::Rows;
use crate::driver::Extension;
use crate::sync::{AtomicU64, Ordering};
use alloc::sync::Arc;

#[derive(Default)]
pub(super) struct Ledger {
    pub(super) rows: Rows,
    pub(super) reserved: Reserved,
    pub(super) outage: Outage,
    pub(super) pauses: Pauses,
    arrivals: AtomicU64,
    /// The grants of leases with a lower arrival were deleted when this process cleared the store.
    cleared_before: AtomicU64,
}

impl Ledger {
    /// Returns a number that orders waiters and leases by their start.
    pub(super) fn next_arrival(&self) -> u64 {
        self.arrivals.fetch_add(1, Ordering::Relaxed)
    }

    #[inline]
    pub(super) fn expire_reservations(&self, now_ms: u64) {
        self.reserved.expire(&self.rows, now_ms);
    }

    /// Records that the store is being cleared, and forgets all leases and reservations.
    pub(super) fn record_clear(&self) {
        self.cleared_before.fetch_max(self.next_arrival(), Ordering::Relaxed);
        self.invalidate();
    }

    /// Returns whether this process has cleared the store since the lease with this arrival began.
    pub(super) fn was_cleared_since(&self, arrival: u64) -> bool {
        arrival < self.cleared_before.load(Ordering::Relaxed)
    }

    /// Forgets all leases and reservations. Waiters stay.
    fn invalidate(&self) {
        self.reserved.clear();
        self.rows.invalidate();
    }
}

impl Extension for Arc<Ledger> {
    fn holds_counts(&self, now_ms: u64) -> bool {
        self.reserved.has_unexpired(now_ms)
    }

    fn clear(&self) {
        self.outage.end();
        self.invalidate();
    }
}

#[cfg(feature = "std")]
impl crate::sync::Sleepers for Ledger {
    fn wake_until(&self, _: u64) {
        self.rows.wake_all();
    }
}
