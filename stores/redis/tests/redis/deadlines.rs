//! Limiters and counters with a deadline that an overloaded machine does not miss.
//!
//! A test uses the default deadline only for calls whose replies it holds back.

use crate::Direct;
use ratelimit_any::{Handle, OnStoreError, Options};
use ratelimit_core::driver::DEFAULT_DEADLINE_MS;
use ratelimit_redis::Redis;
use std::sync::Arc;
use std::time::Duration;

pub(crate) const LONG_DEADLINE_MS: u64 = 60_000;

/// Returns options with connections of their own, as another process would have. Their clones share them.
pub(crate) fn options(url: &str) -> Options {
    with_long_deadline(default_options(url))
}

pub(crate) fn default_options(url: &str) -> Options {
    Options::new().name("test").store(Arc::new(Redis::new(url).unwrap()))
}

pub(crate) fn with_long_deadline(options: Options) -> Options {
    options.deadline(Duration::from_millis(LONG_DEADLINE_MS)).on_warning(|text| println!("{text}"))
}

pub(crate) fn limiter(url: &str, limit: &str) -> Handle {
    options(url).open_str(limit).unwrap()
}

/// Returns a limiter that fails open, so that a decision shows whether the store has failed or is busy.
pub(crate) fn under_allow(url: &str, limit: &str) -> Handle {
    options(url).on_store_error(OnStoreError::Allow).open_str(limit).unwrap()
}

/// Returns two limiters on the same connections: one with the long deadline, and one with the default.
pub(crate) fn long_and_default(url: &str, limit: &str) -> [Handle; 2] {
    let default = default_options(url);
    [with_long_deadline(default.clone()), default].map(|options| options.open_str(limit).unwrap())
}

pub(crate) fn open(url: &str, name: &str, limit: &str) -> Arc<Direct> {
    Direct::open(&Redis::new(url).unwrap(), name, limit, LONG_DEADLINE_MS)
}

/// The deadline ends a `clear`, and replaces a connection that does not reply.
pub(crate) fn open_with_default_deadline(url: &str, name: &str, limit: &str) -> Arc<Direct> {
    Direct::open(&Redis::new(url).unwrap(), name, limit, DEFAULT_DEADLINE_MS)
}
