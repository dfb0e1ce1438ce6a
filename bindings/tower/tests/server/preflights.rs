//! CORS preflights in HTTP/2, where a body needs no header. tests/web covers the headers.
#![allow(clippy::unwrap_used, reason = "helpers of tests may do it too")]

use crate::world::{DEADLINE, limited};
use axum::body::Body;
use axum::{Router, routing};
use http::{Request, Response};
use hyper::body::Incoming;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::service::TowerToHyperService;
use ratelimit_tower::{KeyFrom, RateLimitLayer};
use std::convert::Infallible;
use tokio::time::timeout;
use tower_layer::Layer;
use tower_service::Service;

fn hello() -> Router {
    Router::new().route("/", routing::any(async || "hello"))
}

fn ada() -> KeyFrom {
    KeyFrom::request(|_| Some("ada"))
}

/// Returns the statuses of a real preflight and of one with a body. The service gets its bodies through `convert`.
async fn statuses<S, A>(service: S, convert: fn(Incoming) -> A) -> Vec<u16>
where
    S: Service<Request<A>, Response = Response<Body>, Error = Infallible> + Clone + Send + 'static,
    S::Future: Send,
    A: Send + 'static,
{
    let service = TowerToHyperService::new(service);
    let service = service_fn(move |request: Request<Incoming>| service.call(request.map(convert)));
    let (near, far) = tokio::io::duplex(4096);
    let server = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
    tokio::spawn(server.serve_connection(TokioIo::new(far), service));
    let (mut client, connection) =
        hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(near)).await.unwrap();
    tokio::spawn(connection);

    // The client cannot tell the length of a stream, so no header announces it.
    let unannounced = Body::from_stream(Body::from("guess").into_data_stream());
    let mut statuses = Vec::new();
    for body in [Body::empty(), unannounced] {
        let request = Request::options("http://localhost/")
            .header("origin", "https://example.com")
            .header("access-control-request-method", "POST")
            .body(body)
            .unwrap();
        let response = timeout(DEADLINE, client.send_request(request)).await.unwrap().unwrap();
        statuses.push(response.status().as_u16());
    }
    statuses
}

#[tokio::test]
async fn a_rate_limit_counts_a_preflight_with_an_unannounced_body() {
    for key in [KeyFrom::header(http::header::ORIGIN), ada()] {
        let service = RateLimitLayer::new(limited("0/hour", "site"), key).layer(hello());
        assert_eq!(statuses(service.clone(), Body::new).await, [200, 429], "axum");
        assert_eq!(statuses(service.clone(), |body| body).await, [200, 429], "hyper");
        assert_eq!(statuses(service, tonic::body::Body::new).await, [200, 429], "tonic");
    }
}

#[cfg(feature = "shared")]
#[tokio::test]
async fn a_concurrency_limit_counts_a_preflight_with_an_unannounced_body() {
    use ratelimit_tower::{ConcurrencyLayer, ConcurrencyLimited, Options, TermsOptions};

    let jobs = Options::new().name("jobs").open_concurrency(1, Some(3_600_000)).unwrap();
    let _only_place = jobs.try_acquire("ada").await.unwrap();
    let layer = ConcurrencyLayer::new(ConcurrencyLimited::new(jobs, &TermsOptions::default()).unwrap(), ada());
    assert_eq!(statuses(hello().layer(layer), Body::new).await, [200, 429]);
}
