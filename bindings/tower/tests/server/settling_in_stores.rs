//! Corrections that have to wait for a store, or that it cannot take.
#![cfg(feature = "shared")]

use crate::settling::{delegating, handler};
use crate::streams::Chunks;
use crate::world::{DEADLINE, get, serve};
use axum::Router;
use axum::body::Body;
use http::{Extensions, Request};
use http_body_util::BodyExt;
use ratelimit_tower::ratelimit_any::SwapStore;
use ratelimit_tower::{Handle, KeyFrom, Options, RateLimitLayer, Settlement};
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::task::{Context, Waker};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use tower_service::Service;

#[derive(Clone, Copy, PartialEq)]
enum Health {
    Up,
    Paused,
    Down,
}

/// A limit of 100 in a database whose health the test sets.
struct Database {
    handle: Handle,
    health: watch::Sender<Health>,
    writes: watch::Receiver<u32>,
}

impl Database {
    fn open() -> Database {
        let ((health, seen), (written, writes)) = (watch::channel(Health::Up), watch::channel(0));
        let table = Arc::new(Mutex::new(HashMap::<String, String>::new()));
        let rows = Arc::clone(&table);
        let load = move |key: String| {
            let (mut seen, rows) = (seen.clone(), Arc::clone(&rows));
            async move {
                tokio::task::yield_now().await;
                match seen.wait_for(|health| *health != Health::Paused).await.as_deref() {
                    Ok(Health::Up) => Ok(rows.lock().expect("no test has panicked").get(&key).cloned()),
                    _ => Err("no connection"),
                }
            }
        };
        let swap = move |key: String, old: Option<String>, new: String, _| {
            let mut rows = table.lock().expect("no test has panicked");
            let is_unchanged = rows.get(&key) == old.as_ref();
            if is_unchanged {
                rows.insert(key, new);
                written.send_modify(|count| *count += 1);
            }
            std::future::ready(Ok::<_, &str>(is_unchanged))
        };
        let options = Options::new().name("rows").store(Arc::new(SwapStore::new(load, swap))).deadline(DEADLINE);
        Database { handle: options.open_str("sliding 100/day").expect("it opens"), health, writes }
    }

    /// Returns a layer whose requests reserve 10 permits.
    fn layer(&self) -> RateLimitLayer {
        let layer = RateLimitLayer::from_handle(self.handle.clone(), KeyFrom::request(|_| Some("ada")));
        layer.and_then(|layer| layer.cost(10)).expect("the options are valid")
    }

    async fn used(&self) -> u32 {
        self.handle.usage("ada").await.expect("the store works")[0].used
    }

    /// Returns the usage once a request's check and its correction have been written.
    async fn used_when_corrected(&mut self) -> u32 {
        timeout(DEADLINE, self.writes.wait_for(|count| *count == 2)).await.expect("it comes").expect("the store lives");
        self.used().await
    }
}

/// Sends a request through a layer, and returns its settlement after the response.
async fn finished_request(layer: RateLimitLayer) -> Settlement {
    let (app, settlements) = delegating(&layer);
    let Ok(response) = app.layer(layer).call(Request::new(Body::empty())).await;
    assert_eq!(response.status(), 200);
    settlements.try_recv().expect("the handler has run")
}

#[tokio::test]
async fn an_awaited_correction_has_reached_the_store() {
    let database = Database::open();
    let settlement = finished_request(database.layer()).await;
    database.health.send_replace(Health::Paused);
    let mut correction = std::pin::pin!(settlement.settle(30));
    assert!(correction.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
    database.health.send_replace(Health::Up);
    correction.await;
    assert_eq!((*database.writes.borrow(), database.used().await), (2, 30));

    finished_request(database.layer()).await.refund().await;
    assert_eq!(database.used().await, 30);
    finished_request(database.layer().refund_if(|_| true)).await.settle(5).await;
    assert_eq!(database.used().await, 35);
    settlement.reset().await;
    assert_eq!(database.used().await, 0);
}

#[tokio::test]
async fn a_correction_that_is_dropped_overrides_refund_if_and_does_not_delay_the_response() {
    let mut database = Database::open();
    let (layer, health) = (database.layer().refund_if(|_| true), database.health.clone());
    let app = handler(&layer, move |settlement| {
        health.send_replace(Health::Paused);
        settlement.settle(4);
    });
    assert_eq!(get(serve(app.layer(layer)).await, "/").await.status, 200);
    database.health.send_replace(Health::Up);
    assert_eq!(database.used_when_corrected().await, 4);
}

#[tokio::test]
async fn a_thread_without_a_runtime_settles_after_the_response() {
    let mut database = Database::open();
    let settlement = finished_request(database.layer()).await;
    database.health.send_replace(Health::Paused);
    std::thread::spawn(move || drop(settlement.settle(4))).join().expect("it does not panic");
    database.health.send_replace(Health::Up);
    assert_eq!(database.used_when_corrected().await, 4);
}

/// Counts the bytes of a stream, and settles that cost when it is dropped.
struct Meter {
    settlement: Settlement,
    bytes: usize,
}

impl Drop for Meter {
    fn drop(&mut self) {
        self.settlement.settle(self.bytes.try_into().unwrap_or(u32::MAX));
    }
}

#[tokio::test]
async fn a_stream_settles_in_drop_when_its_client_leaves() {
    let mut database = Database::open();
    let layer = database.layer();
    let known = layer.clone();
    let stream = async move |extensions: Extensions| {
        let (sender, chunks) = mpsc::channel(1);
        sender.try_send("four".into()).expect("there is room");
        let mut meter = Meter { settlement: known.settlement(&extensions), bytes: 0 };
        Body::new(Chunks(chunks).map_frame(move |frame| {
            // The stream keeps its sender, so it never ends by itself.
            let (meter, _) = (&mut meter, &sender);
            meter.bytes += frame.data_ref().map_or(0, bytes::Bytes::len);
            frame
        }))
    };
    let address = serve(Router::new().fallback(stream).layer(layer)).await;
    let mut client = TcpStream::connect(address).await.expect("the server listens");
    client.write_all(b"GET / HTTP/1.1\r\nhost: test\r\n\r\n").await.expect("the server reads");
    let mut response = Vec::new();
    while !response.ends_with(b"four\r\n") {
        response.push(client.read_u8().await.expect("the stream starts"));
    }
    assert_eq!(database.used().await, 10);
    drop(client);
    assert_eq!(database.used_when_corrected().await, 4);
}

#[tokio::test]
async fn a_cost_that_the_store_fails_to_take_counts_in_the_local_fallback() {
    let database = Database::open();
    let settlement = finished_request(database.layer()).await;
    database.health.send_replace(Health::Down);
    settlement.settle(500).await;
    let layer = database.layer();
    assert_eq!(get(serve(handler(&layer, drop).layer(layer)).await, "/").await.status, 429);
}

#[tokio::test]
async fn a_free_request_needs_a_permit_in_the_store_once_an_estimate_of_zero_was_raised() {
    let database = Database::open();
    let layer = database.layer().cost_or_free(|_| 0);
    for cost in [99, 1] {
        finished_request(layer.clone()).await.settle(cost).await;
    }
    assert_eq!(get(serve(handler(&layer, drop).layer(layer)).await, "/").await.status, 429);
}
