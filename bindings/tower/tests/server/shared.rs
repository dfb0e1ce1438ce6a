//! Requests limited by limiters that several processes share.
#![cfg(feature = "shared")]

use crate::world::DEADLINE;
use axum::Router;
use axum::body::Body;
use axum::routing::get;
use http::{Request, Response, StatusCode};
use ratelimit_any::{Handle, Increment, Options, SwapStore};
use ratelimit_core::http::TermsOptions;
use ratelimit_core::{Config, Hit, Limiter, ManualClock, Policy};
use ratelimit_tower::{KeyFrom, Limited, RateLimitLayer, SharedLimited};
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tower_service::Service;

/// Makes an application with a limit for each user.
fn app(limiter: Handle) -> Router {
    app_with(RateLimitLayer::from_handle(limiter, by_user()).expect("the name is valid"))
}

fn by_user() -> KeyFrom {
    KeyFrom::header("x-user".parse().expect("a name"))
}

fn app_with(layer: RateLimitLayer) -> Router {
    let layer = layer.refund_if(|status| status == StatusCode::NOT_FOUND);
    Router::new().route("/", get(|| async { "hello" })).fallback(|| async { StatusCode::NOT_FOUND }).layer(layer)
}

async fn ask(app: &mut Router, path: &str, user: &str) -> Response<Body> {
    let request = Request::builder().uri(path).header("x-user", user).body(Body::empty()).expect("a request");
    app.call(request).await.expect("a service of axum does not fail")
}

#[tokio::test]
async fn requests_wait_for_the_answer_of_a_store() {
    let counts = Mutex::new(HashMap::new());
    let store = Increment::new(move |hit: Hit| {
        let mut counts = counts.lock().expect("no test panicked");
        let count = counts.entry((hit.key.clone(), hit.window)).or_insert(0);
        *count += 1;
        let answer = if hit.key.ends_with("broken") { Err("no connection") } else { Ok(*count) };
        async move {
            tokio::time::sleep(Duration::from_millis(1)).await;
            answer
        }
    });
    let limiter = Options::new().name("test").store(Arc::new(store)).deadline(DEADLINE).open_str("2/360d");
    let mut app = app(limiter.expect("the store counts fixed windows"));
    for expected in [200, 200, 429] {
        let response = ask(&mut app, "/", "ada").await;
        assert_eq!((response.status().as_u16(), response.headers().contains_key("ratelimit")), (expected, true));
    }
    let without = ask(&mut app, "/", "broken").await;
    assert_eq!(without.status(), 200);
    assert!(without.headers().contains_key("ratelimit-policy") && !without.headers().contains_key("ratelimit"));
}

#[tokio::test]
async fn an_outer_store_that_only_counts_is_shown_without_a_rollback() -> Result<(), Box<dyn std::error::Error>> {
    let store = Increment::new(|_: Hit| async { Ok::<_, String>(1) });
    let outer = Options::new().name("outer").store(Arc::new(store)).deadline(DEADLINE).open_str("5/360d")?;
    let outer = RateLimitLayer::from_handle(outer, by_user())?;
    let inner = RateLimitLayer::new(Limited::new("0/day".parse::<Limiter>()?, &TermsOptions::default())?, by_user());
    let denied = ask(&mut app_with(inner).layer(outer), "/", "ada").await;
    assert_eq!(denied.status(), 429);
    assert!(denied.headers()["ratelimit"].to_str()?.starts_with(r#""outer";a=4;"#), "{denied:?}");
    Ok(())
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_request_is_refunded_to_a_limiter_in_a_folder() {
    let folder = tempfile::tempdir().expect("a folder");
    let limiter = Options::new().name("test").folder(folder.path()).open_str("sliding 2/day").expect("it is new");
    let mut app = app(limiter.clone());
    assert_eq!(ask(&mut app, "/missing", "ada").await.status(), 404);
    assert_eq!(limiter.remaining("ada").await, Ok(2));
    let statuses = [ask(&mut app, "/", "ada").await, ask(&mut app, "/", "ada").await, ask(&mut app, "/", "ada").await];
    assert_eq!(statuses.map(|response| response.status().as_u16()), [200, 200, 429]);

    let limited = SharedLimited::from_handle(limiter.clone(), &TermsOptions::default()).expect("the terms are right");
    let none = RateLimitLayer::shared(limited.with_limits("sliding 0/day").expect("it fits"), by_user());
    let mut nested = app_with(none).layer(RateLimitLayer::shared(limited, by_user()));
    assert_eq!(ask(&mut nested, "/", "bob").await.status(), 429);
    assert_eq!(limiter.remaining("bob").await, Ok(2));
}

#[tokio::test]
async fn layers_with_one_address_and_name_share_costs_and_refunds() {
    let folder = tempfile::tempdir().expect("a folder");
    let in_folder = cfg!(target_os = "linux").then(|| format!("file://{}", folder.path().display()));
    for store in in_folder.iter().map(String::as_str).chain(["memory://"]) {
        let [mut first, mut second] = [(); 2].map(|()| {
            let layer = RateLimitLayer::open("sliding 3/hour; 9/day", "api", store, by_user()).expect("it opens");
            app_with(layer.cost(2).expect("it is in range"))
        });
        assert_eq!(ask(&mut first, "/missing", "ada").await.status(), 404);
        assert_eq!(ask(&mut second, "/", "ada").await.status(), 200);
        let refused = ask(&mut first, "/", "ada").await;
        assert_eq!(refused.status(), 429);
        assert_eq!(refused.headers()["ratelimit-policy"], r#""api-0";q=3;w=3600, "api-1";q=9;w=86400"#);
    }
    let error = RateLimitLayer::open("1/day", "api", "paper://", by_user()).expect_err("there is no such store");
    assert!(error.to_string().contains("paper"), "{error}");
}

#[tokio::test]
async fn layers_over_a_swap_store_share_costs_and_refunds() {
    let table = Arc::new(Mutex::new(HashMap::<String, String>::new()));
    let rows = Arc::clone(&table);
    let load = move |key: &str| rows.lock().map(|rows| rows.get(key).cloned()).map_err(|_| "poisoned");
    let store = Arc::new(SwapStore::blocking(load, move |key, old, new, _| {
        let mut rows = table.lock().map_err(|_| "poisoned")?;
        let is_unchanged = rows.get(key).map(String::as_str) == old;
        rows.extend(is_unchanged.then(|| (key.to_owned(), new.to_owned())));
        Ok::<_, &str>(is_unchanged)
    }));
    let options = Options::new().name("api").store(store).deadline(DEADLINE);
    let [mut first, mut second] = [(); 2].map(|()| {
        let layer = RateLimitLayer::from_handle(options.open_str("sliding 3/hour").expect("it opens"), by_user());
        app_with(layer.and_then(|layer| layer.cost(2)).expect("the options are right"))
    });
    assert_eq!(ask(&mut first, "/missing", "ada").await.status(), 404);
    assert_eq!(ask(&mut second, "/", "ada").await.status(), 200);
    assert_eq!(ask(&mut first, "/", "ada").await.status(), 429);
}

#[tokio::test]
async fn a_function_chooses_among_limits_in_a_store() {
    let plans = HashMap::from([("free", "sliding 1/hour"), ("paid", "sliding 2/hour")].map(|(name, limit)| {
        let handle = Handle::open(limit, name, "memory://").expect("it opens");
        (name, SharedLimited::from_handle(handle, &TermsOptions::default()).expect("the terms are right"))
    }));
    let mut app =
        app_with(RateLimitLayer::choose_shared(move |parts| plans.get(parts.uri.query()?).cloned(), by_user()));
    for (path, statuses) in [("/?free", [200, 429, 429]), ("/?paid", [200, 200, 429]), ("/", [200; 3])] {
        for status in statuses {
            assert_eq!(ask(&mut app, path, "ada").await.status(), status, "{path}");
        }
    }
    assert_eq!(ask(&mut app, "/?free", "bob").await.headers()["ratelimit-policy"], r#""free";q=1;w=3600"#);
}

#[tokio::test]
async fn views_in_a_store_keep_its_counts_name_and_lockout() {
    let options = Options::new().name("plans").address("memory://").lockout_ms(3_600_000);
    let handle = options.open(&Policy::parse_stack("sliding 1/hour").expect("a policy")).expect("it opens");
    let api = SharedLimited::from_handle(handle, &TermsOptions::default()).expect("the terms are right");
    assert_eq!(api.with_limits("1/hour").expect_err("it has another algorithm").field().name(), "policies");
    let view = move |permits: &str| api.with_limits(&format!("sliding {permits}/hour")).expect("it fits");
    let mut app = app_with(RateLimitLayer::choose_shared(move |parts| parts.uri.query().map(&view), by_user()));
    for (permits, status) in [(1, 200), (3, 200), (2, 429), (9, 429)] {
        let response = ask(&mut app, &format!("/?{permits}"), "ada").await;
        assert_eq!(response.status(), status);
        assert_eq!(response.headers()["ratelimit-policy"], format!(r#""plans";q={permits};w=3600"#));
    }
}

#[tokio::test]
async fn an_outer_bucket_gets_its_permit_back_after_it_has_refilled() -> Result<(), ratelimit_core::Error> {
    for is_shared in [false, true] {
        let (clock, terms) = (ManualClock::default(), TermsOptions::default());
        let config = Config::with_clock(Policy::parse_stack("bucket 10 + 1/s")?, clock.clone());
        let bucket = Arc::new(Limiter::from_config(config)?);
        assert!(bucket.check_cost("ada", 5)?.is_allowed());
        let outer = match is_shared {
            true => RateLimitLayer::shared(SharedLimited::from_handle(Arc::clone(&bucket).into(), &terms)?, by_user()),
            false => RateLimitLayer::new(Limited::new(Arc::clone(&bucket), &terms)?, by_user()),
        };
        let slow = KeyFrom::request(move |_| clock.advance(2_000).ok().and(Some("ada")));
        let inner = RateLimitLayer::new(Limited::new("0/day".parse::<Limiter>()?, &terms)?, slow);
        assert_eq!(ask(&mut app_with(inner).layer(outer), "/", "ada").await.status(), 429);
        assert_eq!(bucket.remaining("ada"), 7);
    }
    Ok(())
}
