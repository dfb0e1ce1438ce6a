//! Requests whose copies pass limits one after another.

use crate::world::{by_ip, get, item, limited, serve, statuses};
use axum::Router;
use axum::body::Body;
use axum::response::IntoResponse;
use http::request::Parts;
use http::{Request, StatusCode};
use ratelimit_tower::{Limited, RateLimitLayer};
use std::sync::atomic::{AtomicU32, Ordering};
use tower_service::Service;

fn layer(limit: &Limited) -> RateLimitLayer {
    RateLimitLayer::new(limit.clone(), by_ip())
}

fn route(layer: RateLimitLayer, status: StatusCode) -> Router {
    Router::new().fallback(status).layer(layer)
}

/// Passes a copy of its request to each item. Responds with the first denial, or else with 200.
fn batch(items: Vec<Router>) -> Router {
    Router::new().fallback(|parts: Parts| async move {
        for mut item in items {
            let Ok(response) = item.call(Request::from_parts(parts.clone(), Body::empty())).await;
            if response.status() == StatusCode::TOO_MANY_REQUESTS {
                return response;
            }
        }
        StatusCode::OK.into_response()
    })
}

#[tokio::test]
async fn a_batch_pays_for_the_items_that_have_run() {
    let [site, items] = [limited("9/hour", "site"), limited("5/hour", "item")];
    let app = batch(vec![route(layer(&items), StatusCode::OK); 3]);
    // `refund_if` must not see the denial either.
    let address = serve(app.layer(layer(&site).refund_if(|status| status == 429))).await;
    assert_eq!(get(address, "/").await.status, 200);
    // The second batch runs two items. The third runs none, and is rolled back.
    for _ in 0..2 {
        let denial = get(address, "/").await;
        assert_eq!([&site, &items].map(|limit| limit.limiter().remaining("127.0.0.1")), [7, 0]);
        assert_eq!(denial.field("ratelimit"), [item("site", 7, 3600), item("item", 0, 3600)].join(", "));
    }
}

#[tokio::test]
async fn a_batch_pays_for_an_item_that_cost_zero() {
    let site = limited("9/hour", "site");
    let next_cost = AtomicU32::new(0);
    let items = layer(&limited("0/hour", "item")).cost_or_free(move |_| next_cost.fetch_add(1, Ordering::Relaxed));
    let app = batch(vec![route(items, StatusCode::OK); 2]);
    assert_eq!(get(serve(app.layer(layer(&site))).await, "/").await.status, 429);
    assert_eq!(site.limiter().remaining("127.0.0.1"), 8);
}

#[tokio::test]
async fn the_denial_of_a_different_limit_rolls_back_the_outer_one() {
    let [site, first, second] = [limited("9/hour", "site"), limited("9/hour", "a"), limited("0/hour", "b")];
    let app = batch(vec![route(layer(&first), StatusCode::OK), route(layer(&second), StatusCode::OK)]);
    assert_eq!(get(serve(app.layer(layer(&site))).await, "/").await.status, 429);
    assert_eq!(site.limiter().remaining("127.0.0.1"), 9);
}

#[tokio::test]
async fn an_item_is_refunded_by_its_own_status() {
    let logins = layer(&limited("2/hour", "login")).refund_if(|status| status == 200);
    let items = [StatusCode::OK, StatusCode::OK, StatusCode::UNAUTHORIZED].map(|status| route(logins.clone(), status));
    let address = serve(batch(items.into()).layer(layer(&limited("9/hour", "site")))).await;
    assert_eq!(statuses(address, "/", &[], 3).await, [200, 200, 429]);
}
