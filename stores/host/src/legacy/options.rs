//! The builder for `HostLimiter`.

use super::limiter::HostLimiter;
use ratelimit_core::Policy;
use ratelimit_core::driver::Settings;
use ratelimit_core::queue::timeout_ms;
use ratelimit_shared::{OnStoreError, OpenError, default_settings};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// A builder for a [`HostLimiter`]. New code uses `ratelimit_any::Options`.
#[derive(Clone, Debug)]
pub struct OpenOptions {
    pub(super) settings: Settings,
}

impl Default for OpenOptions {
    fn default() -> OpenOptions {
        OpenOptions { settings: default_settings() }
    }
}

impl OpenOptions {
    /// Returns the default options.
    #[must_use]
    pub fn new() -> OpenOptions {
        OpenOptions::default()
    }

    /// Sets the maximum number of keys across all processes: `1 ..= 2^32-1`. Default: 100,000.
    ///
    /// The file grows as keys are added. A changed value takes effect only if no other process has the file open, and
    /// the stored keys fit.
    #[must_use]
    pub fn max_identities(mut self, max_identities: u64) -> OpenOptions {
        self.settings.max_identities = max_identities;
        self
    }

    /// Sets how many calls of this process can wait for permits at once. Default: 10,000. With 0, none can wait.
    #[must_use]
    pub fn max_waiters(mut self, max_waiters: u32) -> OpenOptions {
        self.settings.max_waiters = max_waiters;
        self
    }

    /// Sets how long a call may wait for the file's lock. Default: one second.
    #[must_use]
    pub fn deadline(mut self, deadline: Duration) -> OpenOptions {
        self.settings.deadline_ms = timeout_ms(Some(deadline));
        self
    }

    /// Sets how calls are decided if a paused process holds the lock, or the file is unavailable. Default:
    /// [`OnStoreError::Allow`], which fails open.
    #[must_use]
    pub fn on_store_error(mut self, on_store_error: OnStoreError) -> OpenOptions {
        self.settings.on_failure = on_store_error.into();
        self
    }

    /// Sets a callback for warnings. By default they go to the `log` crate or, without a logger, to standard error.
    ///
    /// The callback must not use the limiter that is being opened.
    #[must_use]
    pub fn on_warning(mut self, warn: impl Fn(&str) + Send + Sync + 'static) -> OpenOptions {
        self.settings.warn = Arc::new(warn);
        self
    }

    /// Opens the limiter `name` in the directory `path` with these options. See [`HostLimiter::open`].
    ///
    /// # Errors
    /// If a policy is out of range, the directory or file cannot be used, or the system is not Linux.
    pub fn open(&self, path: impl AsRef<Path>, name: &str, policies: &[Policy]) -> Result<HostLimiter, OpenError> {
        HostLimiter::with_options(path.as_ref(), name, policies, self)
    }
}
