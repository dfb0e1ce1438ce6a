//! Time of a whole request to a minimal axum application with the documented layers, beside the application alone. The
//! applications are called without a server, so that sockets and HTTP parsing do not hide the layer's cost.

use crate::Outcome;
use crate::rounds::compare;
use axum::Router;
use axum::body::Body;
use axum::extract::{ConnectInfo, Request};
use axum::routing::get;
use ratelimit_any::{OnStoreError, Options};
use ratelimit_core::http::{ClientOptions, TermsOptions};
use ratelimit_core::{Limiter, Policy};
use ratelimit_tower::{KeyFrom, Limited, RateLimitLayer, SharedLimited};
use std::net::SocketAddr;
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use tower_service::Service;

/// The README's algorithm, with a limit that is not reached.
const LIMIT: &str = "sliding 100000/minute";
const CLIENTS: u8 = 250;
const REQUESTS_PER_CLIENT: u32 = 200;

fn app(layer: Option<RateLimitLayer>) -> impl FnMut() {
    let (app, is_limited) = (Router::new().route("/", get(|| async { "hello" })), layer.is_some());
    // As `axum::serve` does. Otherwise the router would apply the layer again for each request.
    let mut app: Router = layer.into_iter().fold(app, Router::layer).with_state(());
    move || {
        for client in (0..REQUESTS_PER_CLIENT).flat_map(|_| 0..CLIENTS) {
            let mut request = Request::new(Body::empty());
            request.extensions_mut().insert(ConnectInfo(SocketAddr::from(([192, 0, 2, client], 4711))));
            let step = pin!(app.call(request)).poll(&mut Context::from_waker(Waker::noop()));
            let Poll::Ready(Ok(response)) = step else { unreachable!("nothing waits in memory") };
            assert!(response.status().is_success() && response.headers().contains_key("ratelimit") == is_limited);
        }
    }
}

pub(super) fn run() -> Outcome {
    let (key, terms) = (KeyFrom::ip(&ClientOptions::default())?, TermsOptions::default());
    let options = Options::new().name("api").address("memory://").on_store_error(OnStoreError::Local);
    let in_store = SharedLimited::from_handle(options.open(&Policy::parse_stack(LIMIT)?)?, &terms)?;
    let layers = [
        ("axum without a server", RateLimitLayer::new(Limited::new(LIMIT.parse::<Limiter>()?, &terms)?, key.clone())),
        ("axum without a server, `memory://`", RateLimitLayer::shared(in_store, key)),
    ];
    for (what, layer) in layers {
        compare(what, "no limit", REQUESTS_PER_CLIENT * u32::from(CLIENTS), app(Some(layer)), app(None));
    }
    Ok(())
}
