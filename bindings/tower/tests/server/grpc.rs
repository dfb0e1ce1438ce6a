//! Denials as tonic's client reads them, and refunds after the responses of its server.

use crate::world::{by_ip, limited};
use axum::Router;
use axum::body::Body;
use http::{HeaderName, Request, Response};
use http_body::Body as _;
use ratelimit_core::http::Statuses;
use ratelimit_tower::{KeyFrom, OnMissingKey, RateLimitLayer};
use tonic::{Code, Status};
use tower_service::Service;

async fn post(layer: &RateLimitLayer, content_type: &str) -> Response<Body> {
    let request = Request::post("/shop.Orders/Get").header("content-type", content_type).body(Body::empty());
    let mut app = Router::new().fallback(async || "hello").layer(layer.clone());
    let Ok(response) = app.call(request.expect("the request is valid")).await;
    response
}

/// Returns the status of a trailers-only response.
fn status(response: &Response<Body>) -> Status {
    assert!(response.status() == 200 && response.body().is_end_stream(), "{response:?}");
    Status::from_header_map(response.headers()).expect("it has a gRPC status")
}

#[tokio::test]
async fn a_denial_is_resource_exhausted() {
    let layer = RateLimitLayer::new(limited("1/hour", "5%20off"), by_ip());
    assert!(!post(&layer, "application/grpc").await.headers().contains_key("grpc-status"));
    for content_type in ["application/grpc", "application/grpc+proto", "application/grpc-web-text+proto"] {
        let response = post(&layer, content_type).await;
        let status = status(&response);
        assert_eq!(status.code(), Code::ResourceExhausted);
        assert!(status.message().contains(r#"Policy "5%20off" is used up. Try again in "#), "{status}");
        assert!(status.metadata().contains_key("retry-after") && status.metadata().contains_key("ratelimit"));
        assert_eq!(response.headers()["content-type"], content_type);
    }
    for content_type in ["application/json", "application/grpcish"] {
        assert_eq!(post(&layer, content_type).await.status(), 429);
    }
}

#[tokio::test]
async fn a_custom_body_alone_does_not_hide_the_denial() {
    let layer = RateLimitLayer::new(limited("0/hour", "site"), by_ip()).on_denied(|_, _| Response::new("slow".into()));
    assert_eq!(status(&post(&layer, "application/grpc").await).code(), Code::ResourceExhausted);
}

#[tokio::test]
async fn a_missing_key_is_permission_denied() {
    let layer = RateLimitLayer::new(limited("1/hour", "site"), KeyFrom::header(HeaderName::from_static("x-api-key")));
    let response = post(&layer.on_missing_key(OnMissingKey::Deny), "application/grpc").await;
    assert_eq!(status(&response).code(), Code::PermissionDenied);
}

/// Returns whether a request is refunded after its handler has ended with this code.
async fn is_refunded(code: Code, configure: impl FnOnce(RateLimitLayer) -> RateLimitLayer) -> bool {
    let layer = configure(RateLimitLayer::new(limited("1/hour", "login"), by_ip()));
    let handler = async move || Status::new(code, "").into_http::<Body>();
    let Ok(_) = Router::new().fallback(handler).layer(layer.clone()).call(Request::new(Body::empty())).await;
    post(&layer, "text/plain").await.status() == 200
}

#[tokio::test]
async fn a_refund_needs_both_statuses_to_qualify() {
    let equivalents = [
        (Code::Ok, 200),
        (Code::Cancelled, 499),
        (Code::Unknown, 500),
        (Code::InvalidArgument, 400),
        (Code::DeadlineExceeded, 504),
        (Code::NotFound, 404),
        (Code::AlreadyExists, 409),
        (Code::PermissionDenied, 403),
        (Code::ResourceExhausted, 429),
        (Code::FailedPrecondition, 400),
        (Code::Aborted, 409),
        (Code::OutOfRange, 400),
        (Code::Unimplemented, 501),
        (Code::Internal, 500),
        (Code::Unavailable, 503),
        (Code::DataLoss, 500),
        (Code::Unauthenticated, 401),
    ];
    for (code, equivalent) in equivalents {
        let is_ok = code == Code::Ok;
        for (refunded, expected) in [([200, equivalent], true), ([200; 2], is_ok), ([equivalent; 2], is_ok)] {
            let function = move |status: http::StatusCode| refunded.contains(&u64::from(status.as_u16()));
            let statuses = Statuses::new(&refunded.map(|status| [status; 2])).expect("the ranges are valid");
            assert_eq!(is_refunded(code, |layer| layer.refund_if(function)).await, expected, "{code:?} {refunded:?}");
            assert_eq!(is_refunded(code, |layer| layer.refund_statuses(statuses)).await, expected, "{code:?}");
        }
    }
}

#[cfg(feature = "shared")]
#[tokio::test]
async fn a_request_without_a_place_is_resource_exhausted() {
    use ratelimit_tower::{ConcurrencyLayer, ConcurrencyLimited, Options};

    let jobs = Options::new().open_concurrency(1, None).expect("the limit is valid");
    let _lease = jobs.try_acquire("unknown").await.expect("the place is free");
    let limited = ConcurrencyLimited::new(jobs, &Default::default()).expect("the name is valid");
    let mut app = Router::new().fallback(async || "hello").layer(ConcurrencyLayer::new(limited, by_ip()));
    let request = Request::post("/").header("content-type", "application/grpc").body(Body::empty());
    let Ok(response) = app.call(request.expect("the request is valid")).await;
    assert_eq!(status(&response).code(), Code::ResourceExhausted);
}
