//! Whom a request is counted for.

use crate::world::{by_ip, get, item, limited, serve, statuses};
use axum::Router;
use axum::routing::get as on_get;
use http::{HeaderName, Request};
use ratelimit_core::Key;
use ratelimit_core::http::OnMissingKey;
use ratelimit_tower::{KeyFrom, RateLimitLayer, RequestKey};
use tower_service::Service;

fn app(layer: RateLimitLayer) -> Router {
    Router::new().route("/", on_get(|| async { "hello" })).layer(layer)
}

fn by_header() -> KeyFrom {
    KeyFrom::header(HeaderName::from_static("x-api-key"))
}

#[tokio::test]
async fn the_host_is_a_key_also_where_http_2_has_it() {
    let mut app = app(RateLimitLayer::new(limited("1/minute", "site"), KeyFrom::header(http::header::HOST)));
    let in_header = Request::get("/").header("host", "a.example");
    for (request, status) in
        [(in_header, 200), (Request::get("http://a.example/"), 429), (Request::get("http://b.example/"), 200)]
    {
        let response = app.call(request.body(String::new()).expect("the request is right")).await;
        assert_eq!(response.expect("it never fails").status(), status);
    }
}

#[tokio::test]
async fn a_dry_run_lets_a_request_without_a_key_pass_too() {
    let later = KeyFrom::request_async(|_| Box::pin(async { None }));
    for key in [by_header(), KeyFrom::request(|_| None::<RequestKey>), later] {
        let layer = RateLimitLayer::new(limited("1/minute", "site"), key).on_missing_key(OnMissingKey::Deny);
        assert_eq!(statuses(serve(app(layer.clone())).await, "/", &[], 2).await, [403, 403]);
        assert_eq!(statuses(serve(app(layer.dry_run(true))).await, "/", &[], 2).await, [200, 200]);
    }
}

#[tokio::test]
async fn a_sync_and_an_async_function_give_the_same_keys() {
    let sync = KeyFrom::request(|parts| parts.uri.query().map(str::to_owned));
    let later = KeyFrom::request_async(|parts| {
        Box::pin(async move {
            tokio::task::yield_now().await;
            parts.uri.query().map(RequestKey::from)
        })
    });
    for key in [sync, later] {
        let limit = limited("2/minute", "site");
        let address = serve(app(RateLimitLayer::new(limit.clone(), key))).await;
        assert_eq!(statuses(address, "/?ada", &[], 3).await, [200, 200, 429]);
        assert_eq!(statuses(address, "/?bob", &[], 1).await, [200]);
        assert_eq!(statuses(address, "/", &[], 3).await, [200; 3]);
        assert_eq!(get(address, "/?bob").await.field("ratelimit"), item("site", 0, 60));
        assert!(limit.limiter().reset("ada") && limit.limiter().reset("bob"));
    }
}

#[tokio::test]
async fn several_parts_are_one_key_that_no_other_list_meets() {
    let path = KeyFrom::request(|parts| Some(parts.uri.path().to_owned()));
    let waits = KeyFrom::request_async(|_| Box::pin(async { Some(RequestKey::from("x")) }));
    let lists = [
        (vec![by_header(), by_ip()], vec!["ada", "127.0.0.1"]),
        (vec![by_header(), path.clone()], vec!["ada", "/"]),
        (vec![by_header(), path, waits, by_ip()], vec!["ada", "/", "x", "127.0.0.1"]),
    ];
    for (all, parts) in lists {
        let limit = limited("1/minute", "site");
        let address = serve(app(RateLimitLayer::new(limit.clone(), KeyFrom::all(all)))).await;
        assert_eq!(statuses(address, "/", &[("x-api-key", "ada")], 2).await, [200, 429]);
        assert_eq!(statuses(address, "/", &[("x-api-key", "bob")], 1).await, [200]);
        assert_eq!(statuses(address, "/", &[], 2).await, [200, 200], "a part is missing: there is no key");
        assert!(limit.limiter().reset(Key::parts(&parts)));
    }
}

#[tokio::test]
async fn a_credential_is_a_digest_also_as_a_part() {
    let limit = limited("1/minute", "site");
    let key = KeyFrom::all([KeyFrom::header(http::header::AUTHORIZATION), by_header()]);
    let address = serve(app(RateLimitLayer::new(limit.clone(), key))).await;
    assert_eq!(statuses(address, "/", &[("authorization", "Bearer abc"), ("x-api-key", "ada")], 1).await, [200]);
    let digest = "c355dce96c1612880d11940ffdd9014d386c253e0c3652a6cd06a7226f7bd2b6";
    assert_eq!(limit.limiter().remaining(Key::parts(&[digest, "ada"])), 0);
}
