//! The options of a handle, and their defaults.

use crate::clock::Clock;
use crate::config::{DEFAULT_MAX_IDENTITIES, DEFAULT_MAX_WAITERS};
use alloc::sync::Arc;
use core::fmt;

/// How long a call waits for its store by default, connecting included.
pub const DEFAULT_DEADLINE_MS: u64 = 1_000;

/// What decides a check while the store has failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnFailure {
    #[default]
    Allow,
    Deny,
    Local,
}

impl OnFailure {
    /// Returns what it means for callers, as a part of a warning.
    #[must_use]
    pub fn effect(self) -> &'static str {
        match self {
            OnFailure::Allow => "calls are allowed",
            OnFailure::Deny => "calls are denied",
            OnFailure::Local => "this process counts alone",
        }
    }
}

/// The options of one handle.
#[derive(Clone)]
pub struct Settings {
    pub deadline_ms: u64,
    pub on_failure: OnFailure,
    pub refusal_memory_ms: u64,
    pub max_identities: u64,
    pub max_waiters: u32,
    pub lockout_ms: Option<u64>,
    /// Whether a limit gets a file if it has none, and an entry in the catalog. If not, a file also keeps its
    /// `max_identities`.
    pub creates: bool,
    /// Replaces the store's clock. Deadlines do not use it.
    pub clock: Option<Clock>,
    /// Receives warnings, in the thread that polls a call.
    pub warn: Arc<dyn Fn(&str) + Send + Sync>,
}

impl Settings {
    /// Returns the defaults.
    pub fn new(warn: impl Fn(&str) + Send + Sync + 'static) -> Settings {
        Settings {
            deadline_ms: DEFAULT_DEADLINE_MS,
            on_failure: OnFailure::default(),
            refusal_memory_ms: 1_000,
            max_identities: DEFAULT_MAX_IDENTITIES,
            max_waiters: DEFAULT_MAX_WAITERS,
            lockout_ms: None,
            creates: true,
            clock: None,
            warn: Arc::new(warn),
        }
    }
}

impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut debug = f.debug_struct("Settings");
        debug.field("deadline_ms", &self.deadline_ms).field("on_failure", &self.on_failure).finish_non_exhaustive()
    }
}
