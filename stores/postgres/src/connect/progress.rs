//! The progress of a login, which tells a queued one from one that gets no answer.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

/// How far a login has got.
#[derive(Clone, Copy)]
pub(crate) enum Stage {
    Connected = 1,
    /// The login has no answer, but its host has answered on another socket.
    HostAnswered,
    Answered,
    /// It has succeeded, but its first query is queued.
    Starved,
}

#[derive(Clone, Default)]
pub(crate) struct Progress(Arc<AtomicU8>);

impl Progress {
    pub(crate) fn reach(&self, stage: Stage) {
        self.0.fetch_max(stage as u8, Ordering::Relaxed);
    }

    pub(crate) fn has_reached(&self, stage: Stage) -> bool {
        self.0.load(Ordering::Relaxed) >= stage as u8
    }

    pub(crate) fn is_same_login(&self, other: &Progress) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}
