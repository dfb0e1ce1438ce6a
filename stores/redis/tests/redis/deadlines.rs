//! Limiters and counters with a deadline that an overloaded machine does not miss.
//!
//! A test uses the default deadline only for calls whose replies it holds back.

use crate::policies;
use ratelimit_core::KeyRef;
use ratelimit_core::driver::{Health, Operation, Reply, Times};
use ratelimit_redis::Redis;
use ratelimit_shared::{Answer, Applied, Apply, BackendContext, Counts, OpenedBackend, Shared, SharedOptions, Store};
use std::sync::Arc;
use std::time::Duration;

pub(crate) const LONG_DEADLINE_MS: u64 = 60_000;

pub(crate) fn options() -> SharedOptions {
    SharedOptions::new().deadline(Duration::from_millis(LONG_DEADLINE_MS)).on_warning(|text| println!("{text}"))
}

pub(crate) fn limiter(url: &str, limit: &str) -> Shared {
    options().open(&policies(limit), "test", &Redis::new(url).unwrap()).unwrap()
}

/// Returns two limiters on the same connections: one with the long deadline, and one with the default.
pub(crate) fn long_and_default(url: &str, limit: &str) -> [Shared; 2] {
    let redis = Redis::new(url).unwrap();
    [options(), SharedOptions::new()].map(|options| options.open(&policies(limit), "test", &redis).unwrap())
}

pub(crate) fn open(url: &str, name: &str, limit: &str) -> Arc<dyn Counts> {
    Arc::new(Applied(LongDeadline(open_with_default_deadline(url, name, limit))))
}

/// The deadline of plain counters ends a `clear`, and replaces a connection that does not reply.
pub(crate) fn open_with_default_deadline(url: &str, name: &str, limit: &str) -> Arc<dyn Counts> {
    Redis::new(url).unwrap().open(name, &policies(limit)).unwrap()
}

#[derive(Debug)]
struct LongDeadline(Arc<dyn Counts>);

impl Apply for LongDeadline {
    fn backend(&self, context: &BackendContext) -> Option<OpenedBackend> {
        self.0.as_apply()?.backend(context)
    }

    fn apply(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Answer<Reply> {
        self.0.apply(operation, Times { deadline_ms: LONG_DEADLINE_MS, ..times })
    }

    fn health(&self, key: Option<KeyRef<'_>>) -> Arc<Health> {
        self.0.health(key).unwrap()
    }
}
