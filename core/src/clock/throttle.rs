//! The throttle of repeated warnings.

use crate::sync::{AtomicU64, Ordering};

/// Lets something happen at most once in an interval. It takes no lock, so it survives a fork.
#[derive(Debug, Default)]
pub struct Throttle {
    due_ms: AtomicU64,
}

impl Throttle {
    /// Returns true to one caller, and then false until `interval_ms` have passed.
    #[inline]
    pub fn allows(&self, now_ms: u64, interval_ms: u64) -> bool {
        let next = |due_ms| (now_ms >= due_ms).then_some(now_ms + interval_ms);
        self.due_ms.try_update(Ordering::Relaxed, Ordering::Relaxed, next).is_ok()
    }
}
