//! A program that has set up no logger sees warnings on standard error. The program is this test itself.

use axum::Router;
use axum::body::Body;
use axum::routing::get;
use http::Request;
use ratelimit_core::Limiter;
use ratelimit_core::http::{ClientOptions, TermsOptions};
use ratelimit_tower::{KeyFrom, Limited, RateLimitLayer};
use tower_service::Service;

/// Serves two requests that do not say from which address they come, and two with an invalid plan. Then
/// checks in a store that is down.
async fn program() {
    let limiter: Limiter = "9/hour".parse().expect("the policy is right");
    let limit = Limited::new(limiter, &TermsOptions::default()).expect("the terms are right");
    let key = KeyFrom::ip(&ClientOptions::default()).expect("the options are right");
    let mut app =
        Router::new().route("/", get(|| async { "hello" })).layer(RateLimitLayer::new(limit.clone(), key.clone()));
    let by_plan = RateLimitLayer::try_choose(move |_| Ok(Some(limit.with_limits("many")?)), key);
    let mut failing = Router::new().layer(by_plan);
    for _ in 0..2 {
        assert!(failing.call(Request::<Body>::default()).await.is_ok_and(|response| response.status() == 500));
        assert!(app.call(Request::<Body>::default()).await.is_ok_and(|response| response.status() == 200));
    }
    #[cfg(feature = "redis")]
    {
        let url = format!("redis://127.0.0.1:{}", ratelimit_testkit::free_port());
        let options = ratelimit_tower::ratelimit_any::Options::new().deadline(crate::world::DEADLINE);
        let handle = options.name("api").address(&url).open_str("9/hour");
        assert!(handle.expect("the options are right").check("ada").await.degraded);
    }
}

#[tokio::test]
async fn without_a_logger_a_warning_is_written_to_standard_error_once() {
    let Some(errors) = ratelimit_testkit::stderr_alone() else { return program().await };
    assert_eq!(errors.matches("ratelimit: unknown_peer: ").count(), 1, "{errors}");
    assert_eq!(errors.matches("ratelimit: view_failed: a request gets status 500: ").count(), 1, "{errors}");
    assert_eq!(errors.contains("ratelimit: the store of the limit \"api\""), cfg!(feature = "redis"), "{errors}");
    assert_eq!(errors.contains("stands for the store's other limits"), cfg!(feature = "redis"), "{errors}");
}
