//! How a shared limiter is made.

use crate::error::OpenError;
use crate::fallback::{OnStoreError, default_settings};
use crate::limiter::Shared;
use crate::store::Store;
use ratelimit_core::Policy;
use ratelimit_core::driver::Settings;
use ratelimit_core::queue::timeout_ms;
use std::sync::Arc;
use std::time::Duration;

/// Options of a [`Shared`] limiter, with defaults.
#[derive(Clone, Debug)]
pub struct SharedOptions {
    pub(crate) settings: Settings,
}

impl Default for SharedOptions {
    fn default() -> SharedOptions {
        SharedOptions { settings: default_settings() }
    }
}

impl SharedOptions {
    /// Returns the defaults.
    #[must_use]
    pub fn new() -> SharedOptions {
        SharedOptions::default()
    }

    /// Sets how long a call may wait for the store. Default: one second.
    #[must_use]
    pub fn deadline(mut self, deadline: Duration) -> SharedOptions {
        self.settings.deadline_ms = timeout_ms(Some(deadline));
        self
    }

    /// Sets what a call answers while the store has failed.
    #[must_use]
    pub fn on_store_error(mut self, on_store_error: OnStoreError) -> SharedOptions {
        self.settings.on_failure = on_store_error.into();
        self
    }

    /// Sets how long a denied key is denied without asking the store again. Default: one second, or until the refusal
    /// ends. Another process can give permits back in this time. Zero asks the store each time.
    #[must_use]
    pub fn refusal_memory(mut self, refusal_memory: Duration) -> SharedOptions {
        self.settings.refusal_memory_ms = timeout_ms(Some(refusal_memory));
        self
    }

    /// Sets how many keys this process can store while it decides without the store. Default: 100,000.
    #[must_use]
    pub fn max_identities(mut self, max_identities: u64) -> SharedOptions {
        self.settings.max_identities = max_identities;
        self
    }

    /// Sets how many calls of this process can [wait](Shared::consume). Default: 10,000.
    #[must_use]
    pub fn max_waiters(mut self, max_waiters: u32) -> SharedOptions {
        self.settings.max_waiters = max_waiters;
        self
    }

    /// Sets a function that receives warnings. By default they go to the crate `log`.
    #[must_use]
    pub fn on_warning(mut self, warn: impl Fn(&str) + Send + Sync + 'static) -> SharedOptions {
        self.settings.warn = Arc::new(warn);
        self
    }

    /// Makes a limiter, as [`Shared::new`] does.
    ///
    /// # Errors
    /// As for [`Shared::new`].
    pub fn open(&self, policies: &[Policy], name: &str, store: &dyn Store) -> Result<Shared, OpenError> {
        Shared::with_options(policies, name, store, self)
    }
}
