//! Fallible plans and string bodies in the crate `ratelimit_tower`.

use ratelimit_tower::{KeyFrom, Limited, RateLimitLayer, RefusalBody, SharedLimited};
use std::error::Error;

type Choose<T> = fn(&axum::http::request::Parts) -> Result<Option<T>, Box<dyn Error + Send + Sync>>;

#[test]
fn a_plan_can_fail() {
    let _: fn(Choose<Limited>, KeyFrom) -> RateLimitLayer = RateLimitLayer::try_choose;
    let _: fn(Choose<SharedLimited>, KeyFrom) -> RateLimitLayer = RateLimitLayer::try_choose_shared;
}

#[test]
fn a_string_carries_a_denial() {
    assert_eq!(<String as RefusalBody>::of("denied".into()), "denied");
}
