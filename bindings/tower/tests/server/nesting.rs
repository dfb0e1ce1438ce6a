//! Limits within limits.

use crate::world::{Answer, ask, by_ip, get, item, limited, limiter, serve, statuses};
use axum::Router;
use axum::body::Body;
use axum::middleware::map_response;
use axum::response::AppendHeaders;
use axum::routing::get as on_get;
use http::{Method, Response, StatusCode};
use ratelimit_core::http::{FieldStyle, TermsOptions};
use ratelimit_tower::{Limited, RateLimitLayer};

/// Three layers, the outermost last.
fn app(layers: [RateLimitLayer; 3]) -> Router {
    let route = Router::new().route("/", on_get(|| async { "hello" }));
    layers.into_iter().fold(route, Router::layer)
}

fn named(policies: &str, name: &str) -> RateLimitLayer {
    RateLimitLayer::new(limited(policies, name), by_ip())
}

#[tokio::test]
async fn the_items_of_all_limits_are_listed_outermost_first() {
    let address = serve(app([named("9/second", "c"), named("sliding 9/minute", "b"), named("9/hour", "a")])).await;
    for left in [8, 7] {
        let answer = get(address, "/").await;
        assert_eq!(answer.field("ratelimit-policy"), "\"a\";q=9;w=3600, \"b\";q=9;w=60, \"c\";q=9;w=1");
        let items = [("a", 3600), ("b", 60), ("c", 1)].map(|(name, wait)| item(name, left, wait));
        assert_eq!(answer.field("ratelimit"), items.join(", "));
    }
}

#[tokio::test]
async fn limits_without_names_have_different_names_in_fields_and_refusals() {
    let unnamed = |policies: &str| {
        let limit = Limited::new(limiter(policies), &TermsOptions::default()).expect("the terms are right");
        RateLimitLayer::new(limit, by_ip())
    };
    let address = serve(app([unnamed("1/hour"), unnamed("8/hour").dry_run(true), unnamed("9/hour")])).await;
    let answer = get(address, "/").await;
    assert_eq!(answer.field("ratelimit-policy"), "\"default\";q=9;w=3600, \"default-2\";q=1;w=3600");
    assert_eq!(answer.field("ratelimit"), [item("default", 8, 3600), item("default-2", 0, 3600)].join(", "));
    let refused = get(address, "/").await;
    assert_eq!(refused.field("ratelimit"), [item("default", 8, 3600), item("default-2", 0, 3600)].join(", "));
    assert!(refused.body.contains("[\"default-2\"]"), "{}", refused.body);
}

#[tokio::test]
async fn a_skipped_limit_keeps_its_name_and_shows_nothing() {
    let skips = |parts: &http::request::Parts| parts.headers.contains_key("x-skip");
    let layers = || [named("9/hour", "a"), named("9/hour", "A").skip(skips), named("9/hour", "b")];
    let address = serve(app(layers())).await;
    let skipped = ask(address, Method::GET, "/", &[("x-skip", "1")]).await;
    assert_eq!(skipped.field("ratelimit"), [item("b", 8, 3600), item("a-2", 8, 3600)].join(", "));
    let [inner, middle, outer] = layers();
    let answer = ask(serve(app([middle, inner, outer])).await, Method::GET, "/", &[("x-skip", "1")]).await;
    assert_eq!(answer.field("ratelimit"), [item("b", 8, 3600), item("a", 8, 3600)].join(", "));
}

#[tokio::test]
async fn what_outer_limits_took_for_a_request_that_an_inner_one_refuses_comes_back() {
    for dry in [false, true] {
        let [inner, middle, outer] = [limited("1/hour", "c"), limited("9/hour", "b"), limited("9/hour", "a")];
        let layers = [&inner, &middle, &outer].map(|limit| RateLimitLayer::new(limit.clone(), by_ip()));
        let [first, second, third] = layers;
        let address = serve(app([first, second.dry_run(dry), third])).await;
        assert_eq!(statuses(address, "/", &[], 5).await, [200, 429, 429, 429, 429]);
        let left = [&inner, &middle, &outer].map(|limit| limit.limiter().remaining("127.0.0.1"));
        assert_eq!(left, [0, 8, 8]);
        let answer = get(address, "/").await;
        let shown = if dry { &["a"][..] } else { &["a", "b"] };
        let mut items: Vec<String> = shown.iter().map(|name| item(name, 8, 3600)).collect();
        items.push(item("c", 0, 3600));
        assert_eq!(answer.field("ratelimit"), items.join(", "), "the outer limits after their rollback");
        assert_eq!(answer.field("retry-after"), "3600");
        assert!(answer.body.contains("[\"c\"]"), "{}", answer.body);
    }
}

#[tokio::test]
async fn one_limit_that_is_attached_twice_charges_twice() {
    let layer = named("4/hour", "a");
    let address = serve(app([layer.clone(), layer, named("9/hour", "b")])).await;
    let items = [item("b", 8, 3600), item("a", 3, 3600), item("a-2", 2, 3600)];
    assert_eq!(get(address, "/").await.field("ratelimit"), items.join(", "));
    assert_eq!(statuses(address, "/", &[], 2).await, [200, 429]);
}

/// A layer that drops what another layer noted in the response, as one that builds a response of its own does.
#[tokio::test]
async fn an_own_response_between_two_limits_has_the_fields_of_the_outer_one() {
    let own = |_: Response<Body>| async { (StatusCode::ACCEPTED, "own") };
    let route = Router::new().route("/", on_get(|| async { "hello" })).layer(named("9/hour", "inner"));
    let address = serve(route.layer(map_response(own)).layer(named("9/hour", "outer"))).await;
    let answer = get(address, "/").await;
    assert_eq!((answer.status, answer.body.as_str()), (StatusCode::ACCEPTED, "own"));
    assert_eq!(answer.field("ratelimit"), item("outer", 8, 3600));
}

/// An application that passes on the response of another server.
async fn passed_on(theirs: Vec<(&'static str, &'static str)>) -> Answer {
    let route = Router::new().route("/", on_get(move || async move { (AppendHeaders(theirs), "hello") }));
    let options = TermsOptions { fields: FieldStyle::Legacy, ..TermsOptions::default() };
    let limit = Limited::new(limiter("9/hour"), &options).expect("the terms are right");
    get(serve(route.layer(RateLimitLayer::new(limit, by_ip()))).await, "/").await
}

#[tokio::test]
async fn the_items_of_another_server_stay_after_ours() {
    let theirs = [("ratelimit-policy", "\"up\";q=1;w=1"), ("ratelimit", "\"up\";a=0;w=1"), ("x-ratelimit-limit", "1")];
    let answer = passed_on(theirs.into()).await;
    assert_eq!(answer.field("ratelimit-policy"), "\"default\";q=9;w=3600, \"up\";q=1;w=1");
    assert_eq!(answer.field("ratelimit"), [&*item("default", 8, 3600), "\"up\";a=0;w=1"].join(", "));
    let older = ["limit", "remaining", "reset"].map(|name| answer.field(&format!("x-ratelimit-{name}")).to_owned());
    assert_eq!(older, ["1", "", ""], "older fields of two servers do not mix");
}

#[tokio::test]
async fn several_lines_of_another_server_become_one_without_empty_ones() {
    let theirs = [
        ("ratelimit-policy", "\"up\";q=1;w=1"),
        ("ratelimit-policy", "\"top\";q=2;w=2"),
        ("ratelimit", ""),
        ("ratelimit", "\"up\";a=0;w=1"),
        ("ratelimit", " "),
        ("ratelimit", "\"top\";a=1;w=2"),
        ("x-ratelimit-remaining", "0"),
        ("x-ratelimit-remaining", "1"),
    ];
    let answer = passed_on(theirs.into()).await;
    assert_eq!(answer.field("ratelimit-policy"), "\"default\";q=9;w=3600, \"up\";q=1;w=1, \"top\";q=2;w=2");
    let items = [&*item("default", 8, 3600), "\"up\";a=0;w=1", "\"top\";a=1;w=2"];
    assert_eq!(answer.field("ratelimit"), items.join(", "));
    let older = answer.headers.iter().filter(|(name, _)| name.as_str().starts_with("x-"));
    assert_eq!(older.map(|(_, value)| value.as_bytes()).collect::<Vec<_>>(), [b"0", b"1"]);
    assert_eq!(passed_on(vec![("ratelimit", " ")]).await.field("ratelimit"), item("default", 8, 3600));
}

#[tokio::test]
async fn the_older_fields_are_those_of_the_innermost_limit() {
    let legacy = |policies: &str| {
        let options = TermsOptions { fields: FieldStyle::Legacy, ..TermsOptions::default() };
        let limit = Limited::new(limiter(policies), &options).expect("the terms are right");
        RateLimitLayer::new(limit, by_ip())
    };
    let address = serve(app([legacy("3/second"), legacy("5/minute"), legacy("7/hour")])).await;
    let answer = ask(address, Method::GET, "/", &[]).await;
    let old = ["limit", "remaining", "reset"].map(|name| answer.field(&format!("x-ratelimit-{name}")).to_owned());
    assert_eq!(old, ["3", "2", "1"]);
}

#[tokio::test]
async fn an_invalid_plan_gets_status_500_and_the_outer_limit_is_rolled_back() {
    let api = limited("9/hour", "plan");
    let by_plan =
        RateLimitLayer::try_choose(move |parts| Ok(Some(api.with_limits(parts.headers["x-plan"].to_str()?)?)), by_ip());
    let address = serve(app([named("9/hour", "c"), by_plan, named("9/hour", "a")])).await;
    for plan in ["many", "5/day"] {
        let failed = ask(address, Method::GET, "/", &[("x-plan", plan)]).await;
        assert_eq!((failed.status.as_u16(), &*failed.body, failed.field("retry-after")), (500, "", ""));
        assert_eq!(failed.field("ratelimit"), item("a", 9, 3600));
    }
    let allowed = ask(address, Method::GET, "/", &[("x-plan", "5/hour")]).await;
    assert_eq!(allowed.field("ratelimit"), [item("a", 8, 3600), item("plan", 4, 3600), item("c", 8, 3600)].join(", "));
}

#[cfg(feature = "shared")]
#[tokio::test]
async fn an_invalid_plan_in_a_store_gets_status_500() {
    let handle = ratelimit_tower::ratelimit_any::Handle::open("sliding 9/day", "invalid-plan", "memory://");
    let api = ratelimit_tower::SharedLimited::from_handle(handle.expect("it opens"), &TermsOptions::default());
    let api = api.expect("the terms are right");
    let by_plan = move |parts: &http::request::Parts| Ok(Some(api.with_limits(parts.headers["x-plan"].to_str()?)?));
    let layer = RateLimitLayer::try_choose_shared(by_plan, by_ip());
    let address = serve(Router::new().fallback("hello").layer(layer)).await;
    assert_eq!(statuses(address, "/", &[("x-plan", "many")], 1).await, [500]);
    assert_eq!(statuses(address, "/", &[("x-plan", "sliding 1/day")], 2).await, [200, 429]);
}
