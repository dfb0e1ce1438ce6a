//! With a lockout, a response waits for its refund.
#![cfg(all(unix, feature = "redis"))]

use axum::Router;
use axum::body::Body;
use axum::routing::get;
use http::{Request, Response};
use ratelimit_any::{Handle, Options};
use ratelimit_core::Policy;
use ratelimit_core::http::TermsOptions;
use ratelimit_testkit::redis::Server;
use ratelimit_tower::{KeyFrom, RateLimitLayer, SharedLimited};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tower_service::Service;

/// Starts a request that is refunded, and returns once its handler has run and has stopped Redis.
async fn log_in(options: Options, deadline_s: u64) -> (Arc<Server>, Handle, JoinHandle<Response<Body>>) {
    let (server, has_run) = (Arc::new(Server::start("redis-server", &[])), Arc::new(Notify::new()));
    let options = options.name("login").address(&server.url()).deadline(Duration::from_secs(deadline_s));
    let handle = options.open(&Policy::parse_stack("sliding 1/hour").expect("a policy")).expect("it opens");
    let limited = SharedLimited::from_handle(handle.clone(), &TermsOptions::default()).expect("the terms are right");
    let layer = RateLimitLayer::shared(limited, KeyFrom::request(|_| Some("ada"))).refund_if(|_| true);
    let (stopped, notifier) = (Arc::clone(&server), Arc::clone(&has_run));
    let handler = move || async move {
        stopped.signal("STOP");
        notifier.notify_one();
    };
    let response = Router::new().route("/", get(handler)).layer(layer).call(Request::new(Body::empty()));
    let response = tokio::spawn(async { response.await.expect("a service of axum does not fail") });
    has_run.notified().await;
    (server, handle, response)
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_response_waits_for_its_refund_only_with_a_lockout() {
    for (options, is_held) in [(Options::new().lockout_ms(60_000), true), (Options::new(), false)] {
        let (server, handle, response) = log_in(options, 60).await;
        assert_eq!(response.is_finished(), !is_held);
        server.signal("CONT");
        assert!(response.await.expect("a response").headers().contains_key("ratelimit"));
        assert_eq!(handle.usage("ada").await.expect("the store works")[0].used, 0);
    }
}

#[tokio::test]
#[ignore = "needs redis"]
async fn the_deadline_ends_the_wait_for_a_refund() {
    let (_server, _, response) = log_in(Options::new().lockout_ms(60_000), 1).await;
    assert_eq!(response.await.expect("a response").status(), 200);
}
