//! A flag that threads share.

use std::sync::atomic::{AtomicBool, Ordering};

/// A flag that stays raised. A clone starts lowered, because it belongs to a layer with other options.
#[derive(Debug, Default)]
pub(crate) struct Flag(AtomicBool);

impl Clone for Flag {
    fn clone(&self) -> Flag {
        Flag::default()
    }
}

impl Flag {
    pub(crate) fn is_raised(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Raises the flag, and returns whether this call was the first to do so.
    pub(crate) fn raise(&self) -> bool {
        !self.is_raised() && !self.0.swap(true, Ordering::Relaxed)
    }
}
