//! Views in the crate `ratelimit_tower`.

use ratelimit_tower::ratelimit_core::{Decision, Error};
use ratelimit_tower::{BoxFuture, Limited, RequestKey, SharedLimited, SharedLimiter};
use std::sync::Arc;

#[test]
fn limits_have_views() {
    let _: fn(&Limited, &str) -> Result<Limited, Error> = Limited::with_limits;
    let _: fn(&SharedLimited, &str) -> Result<SharedLimited, Error> = SharedLimited::with_limits;
    let _ = |limiter: &dyn SharedLimiter, key: &RequestKey, decision: &Decision| {
        let _: Result<Arc<dyn SharedLimiter>, Error> = limiter.view("5/minute");
        drop::<BoxFuture<'_, ()>>(limiter.undo(key, decision));
    };
}
