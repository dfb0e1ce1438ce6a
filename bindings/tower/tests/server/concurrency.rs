//! Limits on the requests in flight.
#![cfg(feature = "shared")]
#![allow(clippy::unwrap_used, reason = "helpers of tests may do it too")]

use crate::streams::Chunks;
use crate::world::{DEADLINE, ask, get, item, limited, serve};
use axum::body::Body;
use axum::{Router, routing};
use bytes::Bytes;
use http::{Method, Request, Response};
use http_body_util::BodyExt;
use ratelimit_any::{Concurrency, Options};
use ratelimit_core::http::{OnMissingKey, TermsOptions};
use ratelimit_testkit::redis::Server;
use ratelimit_tower::{ConcurrencyLayer, ConcurrencyLimited, KeyFrom, RateLimitLayer};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tower_layer::Layer;
use tower_service::Service;

pub(crate) fn open(options: Options) -> (Concurrency, ConcurrencyLimited) {
    let jobs = options.name("jobs").deadline(DEADLINE).open_concurrency(1, Some(3_600_000)).unwrap();
    (jobs.clone(), ConcurrencyLimited::new(jobs, &TermsOptions::default()).unwrap())
}

pub(crate) fn ada() -> KeyFrom {
    KeyFrom::request(|_| Some("ada"))
}

pub(crate) fn hello() -> Router {
    Router::new().route("/", routing::get(async || "hello"))
}

pub(crate) async fn until_free(jobs: &Concurrency) {
    let poll = async {
        while jobs.in_flight("ada").await > 0 {
            sleep(Duration::from_millis(2)).await;
        }
    };
    timeout(DEADLINE, poll).await.unwrap();
}

async fn send(to: SocketAddr, line: &str) -> TcpStream {
    let mut client = TcpStream::connect(to).await.unwrap();
    client.write_all(format!("{line} HTTP/1.1\r\nhost: localhost\r\n\r\n").as_bytes()).await.unwrap();
    client
}

async fn read_to(client: &mut TcpStream, end: &str) {
    let mut read = Vec::new();
    while !read.ends_with(end.as_bytes()) {
        read.push(timeout(DEADLINE, client.read_u8()).await.unwrap().unwrap());
    }
}

async fn holds_until_the_end(options: Options) {
    let ((jobs, limit), (started, mut requests)) = (open(options), mpsc::unbounded_channel());
    // The first message ends the handler, and the others are its body.
    let stream = move || async move {
        let (sender, mut receiver) = mpsc::channel(2);
        started.send(sender).unwrap();
        receiver.recv().await;
        Body::new(Chunks(receiver))
    };
    let address =
        serve(hello().route("/stream", routing::get(stream)).layer(ConcurrencyLayer::new(limit, ada()))).await;
    for end in ["disconnect in the handler", "HEAD", "disconnect in the body", "last chunk"] {
        let mut client = send(address, if end == "HEAD" { "HEAD /stream" } else { "GET /stream" }).await;
        let work = timeout(DEADLINE, requests.recv()).await.unwrap().unwrap();
        assert_eq!(get(address, "/").await.status, 429, "{end}");
        if end != "disconnect in the handler" {
            work.send(Bytes::new()).await.unwrap();
            read_to(&mut client, "\r\n\r\n").await;
        }
        if matches!(end, "disconnect in the body" | "last chunk") {
            work.send("chunk".into()).await.unwrap();
            read_to(&mut client, "chunk").await;
            assert_eq!(get(address, "/").await.status, 429, "{end}");
        }
        let _client = (!end.starts_with("disconnect")).then_some(client);
        let work = (end != "last chunk").then_some(work);
        until_free(&jobs).await;
        assert!(work.is_none_or(|work| work.is_closed()), "{end}: the work outlives its place");
    }
    for _ in 0..20 {
        let answer = get(address, "/").await;
        assert_eq!((&*answer.body, answer.field("content-length")), ("hello", "5"));
    }
}

#[tokio::test]
async fn a_place_is_held_until_handler_and_body_end() {
    holds_until_the_end(Options::new()).await;
}

#[tokio::test]
#[ignore = "needs redis"]
async fn a_place_in_redis_is_held_until_handler_and_body_end() {
    let port = ratelimit_testkit::free_port();
    let _server = Server::start_at(port, "redis-server", &[]);
    holds_until_the_end(Options::new().address(&format!("redis://127.0.0.1:{port}"))).await;
}

#[tokio::test]
async fn a_body_releases_with_its_last_frame_even_if_it_is_kept() {
    let (jobs, limit) = open(Options::new());
    let layers = (RateLimitLayer::new(limited("9/hour", "site"), ada()), ConcurrencyLayer::new(limit, ada()));
    let mut response = layers.layer(hello()).call(Request::new(Body::empty())).await.unwrap();
    assert_eq!(jobs.in_flight("ada").await, 1);
    response.frame().await.unwrap().unwrap();
    assert_eq!(jobs.in_flight("ada").await, 0);
}

#[tokio::test]
async fn a_denial_rolls_back_outer_limits_of_either_kind() {
    let (jobs, limit) = open(Options::new());
    let rate = |policy, name| RateLimitLayer::new(limited(policy, name), ada());
    let layers = (rate("9/hour", "site"), ConcurrencyLayer::new(limit, ada()), rate("1/hour", "route"));
    let address = serve(hello().layer(layers)).await;
    let lease = jobs.try_acquire("ada").await.unwrap();
    let full = get(address, "/").await;
    assert_eq!((full.status.as_u16(), full.field("retry-after")), (429, "1"));
    assert_eq!(full.field("ratelimit-policy"), r#""site";q=9;w=3600, "jobs";q=1;qu="concurrent-requests""#);
    drop(lease);
    for (status, places) in [(200, 0), (429, 1), (429, 1)] {
        let answer = get(address, "/").await;
        assert_eq!((answer.status.as_u16(), jobs.in_flight("ada").await), (status, 0));
        for item in [item("site", 8, 3600), item("jobs", places, 1)] {
            assert!(answer.field("ratelimit").contains(&item), "{item}: {answer:?}");
        }
    }
}

#[tokio::test]
async fn plans_and_options_apply_to_a_full_limit() {
    let (jobs, limit) = open(Options::new());
    let _lease = jobs.try_acquire("ada").await.unwrap();
    let layer = || ConcurrencyLayer::new(limit.clone(), ada());
    let keyless = || ConcurrencyLayer::new(limit.clone(), KeyFrom::request(|_| None::<String>));
    let plan = |places: Option<u64>| {
        let limit = limit.clone();
        ConcurrencyLayer::try_choose(move |_| Ok(places.map(|places| limit.with_limit(places)).transpose()?), ada())
    };
    let rows = [
        (plan(Some(1)), 429),
        (plan(Some(2)), 200),
        (plan(Some(1_001)), 500),
        (plan(None), 200),
        (layer().skip(|_| true), 200),
        (layer().enabled(false), 200),
        (layer().dry_run(true), 200),
        (layer().on_denied(|_, _| Response::builder().status(503).body(Bytes::new()).unwrap()), 503),
        (keyless().on_missing_key(OnMissingKey::Allow), 200),
        (keyless().on_missing_key(OnMissingKey::Deny), 403),
    ];
    for (row, (layer, status)) in rows.into_iter().enumerate() {
        let answer = get(serve(hello().layer(layer)).await, "/").await;
        assert_eq!((answer.status.as_u16(), jobs.in_flight("ada").await), (status, 1), "row {row}");
    }
    for counts in [false, true] {
        let address = serve(hello().layer(layer().count_preflight(counts))).await;
        let headers = [("origin", "http://localhost"), ("access-control-request-method", "GET")];
        assert_eq!(ask(address, Method::OPTIONS, "/", &headers).await.status == 429, counts);
        let with_cookie = [headers[0], headers[1], ("cookie", "session=1")];
        assert_eq!(ask(address, Method::OPTIONS, "/", &with_cookie).await.status, 429);
    }
}
