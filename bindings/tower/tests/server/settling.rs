//! Handlers that settle, refund or reset their request, in the ways that `tests/web` cannot express.

use crate::world::{by_ip, get, item, limited, serve};
use axum::Router;
use axum::extract::Request;
use axum::middleware::map_request;
use http::{Extensions, StatusCode};
use ratelimit_tower::{Limited, RateLimitLayer, Settlement};
use std::sync::mpsc::{Receiver, channel};

const CLIENT: &str = "127.0.0.1";

fn layer(limit: &Limited, cost: u64) -> RateLimitLayer {
    RateLimitLayer::new(limit.clone(), by_ip()).cost(cost).expect("it is in range")
}

/// Returns a handler without limits that passes the settlement of each request to `correct`.
pub(crate) fn handler(layer: &RateLimitLayer, correct: impl Fn(Settlement) + Clone + Send + Sync + 'static) -> Router {
    let layer = layer.clone();
    Router::new().fallback(async move |extensions: Extensions| correct(layer.settlement(&extensions)))
}

/// Returns a handler without limits that leaves the settlement of each request to the test.
pub(crate) fn delegating(layer: &RateLimitLayer) -> (Router, Receiver<Settlement>) {
    let (sender, settlements) = channel();
    (handler(layer, move |settlement| sender.send(settlement).expect("the test runs")), settlements)
}

fn used(limit: &Limited) -> u32 {
    limit.limiter().usage(CLIENT)[0].used
}

#[tokio::test]
async fn a_request_that_passes_a_layer_twice_has_both_charges_corrected() {
    let (rows, site) = (limited("100/hour", "rows"), limited("100/hour", "site"));
    let twice = layer(&rows, 10);
    let app = handler(&twice, |settlement| _ = settlement.settle(3));
    get(serve(app.layer(twice.clone()).layer(layer(&site, 10)).layer(twice)).await, "/").await;
    assert_eq!((used(&rows), used(&site)), (6, 10));
}

#[tokio::test]
async fn a_clone_with_other_options_is_the_same_layer_but_another_one_on_its_limiter_is_not() {
    let rows = limited("100/hour", "rows");
    let original = layer(&rows, 1);
    let app = handler(&original, |settlement| _ = settlement.settle(3));
    get(serve(app.clone().layer(original.cost(10).expect("it is in range"))).await, "/").await;
    assert_eq!(used(&rows), 3);
    get(serve(app.layer(layer(&rows, 10))).await, "/").await;
    assert_eq!(used(&rows), 13);
}

#[tokio::test]
async fn a_plan_is_settled_in_the_limiter_that_was_chosen_for_the_request() {
    let plans = [limited("100/hour", "free"), limited("100/hour", "paid")];
    let chosen = plans.clone();
    let choose = move |parts: &http::request::Parts| Some(chosen[parts.uri.query()?.parse::<usize>().ok()?].clone());
    let by_plan = RateLimitLayer::choose(choose, by_ip());
    let address = serve(handler(&by_plan, |settlement| _ = settlement.settle(7)).layer(by_plan)).await;
    for (path, expected) in [("/?1", [0, 7]), ("/", [0, 7]), ("/?0", [7, 7])] {
        assert_eq!(get(address, path).await.status, 200);
        assert_eq!(plans.each_ref().map(used), expected);
    }
}

#[tokio::test]
async fn threads_that_outlive_a_refunded_request_charge_its_whole_cost_once() {
    let rows = limited("100/hour", "rows");
    let layer = layer(&rows, 10).refund_if(|_| true);
    let (app, settlements) = delegating(&layer);
    get(serve(app.layer(layer)).await, "/").await;
    assert_eq!(used(&rows), 0);
    let settlement = settlements.try_recv().expect("the handler has run");
    std::thread::scope(|scope| {
        for clone in vec![settlement; 4] {
            scope.spawn(move || clone.settle(25));
        }
    });
    assert_eq!(used(&rows), 25);
}

#[tokio::test]
async fn of_a_correction_and_an_inner_denial_only_the_first_counts() {
    for (settles_first, expected) in [(true, 4), (false, 0)] {
        let rows = limited("100/hour", "rows");
        let outer = layer(&rows, 10);
        let (known, (sender, settlements)) = (outer.clone(), channel());
        let between = map_request(move |request: Request| {
            let settlement = known.settlement(request.extensions());
            if settles_first {
                settlement.settle(4);
            }
            sender.send(settlement).expect("the test runs");
            async { request }
        });
        let app = Router::new().fallback(StatusCode::OK).layer(layer(&limited("0/hour", "none"), 1));
        let denial = get(serve(app.layer(between).layer(outer)).await, "/").await;
        assert_eq!(denial.status, 429);
        // The headers show a rollback only if there is one.
        assert!(denial.field("ratelimit").starts_with(&item("rows", if settles_first { 90 } else { 100 }, 3600)));
        settlements.try_recv().expect("the request has passed").settle(50).await;
        assert_eq!(used(&rows), expected);
    }
}

#[tokio::test]
async fn only_an_estimate_of_zero_that_was_raised_makes_free_requests_need_a_permit() {
    let rows = limited("5/hour", "rows");
    let layer = layer(&rows, 1).cost_or_free(|_| 0).skip(|parts| parts.uri.path() == "/skipped");
    let (app, settlements) = delegating(&layer);
    let address = serve(app.layer(layer)).await;
    assert!(rows.limiter().check_cost(CLIENT, 5).is_ok_and(|decision| decision.is_allowed()));
    for (path, cost) in [("/skipped", 1), ("/", 0), ("/", 1)] {
        assert_eq!(get(address, path).await.status, 200);
        settlements.try_recv().expect("the handler has run").settle(cost).await;
    }
    assert_eq!(get(address, "/").await.status, 429);
}
