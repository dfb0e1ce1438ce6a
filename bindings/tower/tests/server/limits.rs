//! What is limited, and what a response says.

use crate::world::{ask, by_ip, get, item, limited, limiter, serve, statuses};
use axum::Router;
use axum::body::Body;
use axum::extract::Path;
use axum::routing::get as on_get;
use bytes::Bytes;
use http::{Method, Response, StatusCode};
use ratelimit_core::http::TermsOptions;
use ratelimit_tower::{Limited, RateLimitLayer};
use std::num::NonZeroU32;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

fn app(layer: RateLimitLayer) -> Router {
    Router::new().route("/", on_get(|| async { "hello" })).layer(layer)
}

/// A layer is cloned for each route and connection.
#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn clones_routes_and_connections_share_one_limit_to_the_last_permit() {
    let layer = RateLimitLayer::new(limited("sliding 150/hour", "site"), by_ip());
    let served = Arc::new(AtomicUsize::new(0));
    let handler = || {
        let served = Arc::clone(&served);
        on_get(move || async move { served.fetch_add(1, Ordering::Relaxed).to_string() })
    };
    let app = Router::new().route("/a", handler().layer(layer.clone())).route("/b", handler().layer(layer));
    let address = serve(app).await;
    let asks: Vec<_> = (0..16)
        .map(|at| tokio::spawn(async move { statuses(address, if at % 2 == 0 { "/a" } else { "/b" }, &[], 20).await }))
        .collect();
    let mut allowed = 0;
    for ask in asks {
        allowed += ask.await.expect("a client ends").into_iter().filter(|status| *status == 200).count();
    }
    assert_eq!((allowed, served.load(Ordering::Relaxed)), (150, 150));
}

#[tokio::test]
async fn a_limiter_may_be_chosen_for_the_request_and_none_is_no_limit() {
    let (free, paid) = (limited("1/minute", "free"), limited("3/minute", "paid"));
    let choose = move |parts: &http::request::Parts| match parts.headers.get("x-plan")?.as_bytes() {
        b"paid" => Some(paid.clone()),
        _ => Some(free.clone()),
    };
    let address = serve(app(RateLimitLayer::choose(choose, by_ip()))).await;
    assert_eq!(statuses(address, "/", &[("x-plan", "free")], 2).await, [200, 429]);
    assert_eq!(statuses(address, "/", &[("x-plan", "paid")], 4).await, [200, 200, 200, 429]);
    assert_eq!(statuses(address, "/", &[], 5).await, [200; 5]);
    assert_eq!(get(address, "/").await.field("ratelimit"), "");
}

#[tokio::test]
async fn a_request_costs_what_was_said_or_what_a_function_says() {
    let layer = RateLimitLayer::new(limited("10/minute", "site"), by_ip());
    for cost in [0, 1 << 32, u64::MAX] {
        let error = layer.clone().cost(cost).expect_err("the cost is out of range");
        assert_eq!(error.to_string(), format!("cost is {cost}, must be from 1 to 4294967295"));
    }
    let address = serve(app(layer.cost(4).expect("4 is in range"))).await;
    assert_eq!(statuses(address, "/", &[], 3).await, [200, 200, 429]);

    let by_method = |parts: &http::request::Parts| match parts.headers.get("x-heavy") {
        Some(_) => NonZeroU32::new(11).unwrap_or(NonZeroU32::MIN),
        None => NonZeroU32::MIN,
    };
    let address = serve(app(RateLimitLayer::new(limited("10/minute", "site"), by_ip()).cost_of(by_method))).await;
    assert_eq!(get(address, "/").await.field("ratelimit"), item("site", 9, 60));
    let answer = ask(address, Method::GET, "/", &[("x-heavy", "1")]).await;
    assert_eq!((answer.status.as_u16(), answer.field("ratelimit")), (429, "\"site\";a=0;r=0"), "it exceeds the limit");
    assert_eq!(answer.field("retry-after"), "");
}

#[tokio::test]
async fn a_refusal_of_ones_own_keeps_status_200_if_it_has_a_header() {
    let layer = RateLimitLayer::new(limited("0/minute", "site"), by_ip()).on_denied(|parts, decision| {
        let text = format!("{} {}", parts.uri.path(), decision.kind);
        let mut response = Response::new(Bytes::from(text));
        response.headers_mut().insert("grpc-status", 8.into());
        response
    });
    let answer = get(serve(app(layer)).await, "/").await;
    assert_eq!((answer.status, answer.body.as_str()), (StatusCode::OK, "/ exceeds_limit"));
    assert_eq!(answer.field("ratelimit"), "\"site\";a=0;r=0");
}

#[test]
fn terms_that_are_wrong_are_refused_when_the_limit_is_made() {
    let options = TermsOptions { names: vec!["caf\u{e9}".to_owned()], ..TermsOptions::default() };
    let error = Limited::new(limiter("1/s"), &options).map(drop).expect_err("the name is no ASCII");
    assert_eq!(error.to_string(), "names is \"caf\u{e9}\", must be printable ASCII and not empty");
}

#[tokio::test]
async fn the_fields_are_there_whatever_the_handler_answers() {
    let own = || async { Response::builder().status(StatusCode::NOT_MODIFIED).body(Body::empty()).unwrap_or_default() };
    let fails = || async { Err::<(), _>((StatusCode::UNPROCESSABLE_ENTITY, "no number")) };
    let app = Router::new()
        .route("/number/{number}", on_get(|Path(number): Path<u8>| async move { number.to_string() }))
        .route("/fails", on_get(fails))
        .route("/own", on_get(own))
        .layer(RateLimitLayer::new(limited("9/minute", "site"), by_ip()));
    let address = serve(app).await;
    let paths = [("/number/7", 200), ("/number/x", 400), ("/fails", 422), ("/own", 304), ("/nowhere", 404)];
    for ((path, status), left) in paths.into_iter().zip((0..9).rev()) {
        let answer = get(address, path).await;
        assert_eq!((answer.status.as_u16(), answer.field("ratelimit")), (status, &*item("site", left, 60)), "{path}");
    }
    assert_eq!(ask(address, Method::POST, "/own", &[]).await.status, StatusCode::METHOD_NOT_ALLOWED);
    assert_eq!(get(address, "/own").await.field("ratelimit"), item("site", 2, 60));
}
