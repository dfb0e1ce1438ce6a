//! An axum API that limits each customer by their plan, as in docs/guides/plans.md.

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::map_request;
use axum::routing::get;
use ratelimit_any::{Handle, OpenError};
use ratelimit_tower::{KeyFrom, RateLimitLayer, SharedLimited, TermsOptions};

#[derive(Clone)]
struct Customer {
    id: String,
    limits: String,
}

/// Returns the API. Open `quota` with the windows that all plans have, as in `60/minute; 1000/month`.
pub(crate) fn api(quota: Handle) -> Result<Router, OpenError> {
    let routes = Router::new().route("/api", get(|| async { "hello" }));
    // The last layer runs first.
    Ok(routes.layer(by_customer(quota)?).layer(map_request(authenticate)))
}

/// This is a layer, because an extractor of the handler would run after the limit.
async fn authenticate(mut request: Request) -> Result<Request, StatusCode> {
    let api_key = request.headers().get("x-api-key").ok_or(StatusCode::UNAUTHORIZED)?;
    let customer = find_customer(api_key.as_bytes()).ok_or(StatusCode::UNAUTHORIZED)?;
    request.extensions_mut().insert(customer);
    Ok(request)
}

/// Stands in for your database.
fn find_customer(api_key: &[u8]) -> Option<Customer> {
    match api_key {
        b"key-of-acme" => Some(Customer { id: "acme".into(), limits: "600/minute; 100000/month".into() }),
        _ => None,
    }
}

/// A request gets a 500 if its plan is invalid, or if no authentication has run before this layer.
fn by_customer(quota: Handle) -> Result<RateLimitLayer, OpenError> {
    let quota = SharedLimited::from_handle(quota, &TermsOptions::default())?;
    let key = KeyFrom::request(|parts| Some(parts.extensions.get::<Customer>()?.id.clone()));
    Ok(RateLimitLayer::try_choose_shared(
        move |parts| {
            let customer = parts.extensions.get::<Customer>().ok_or("no customer")?;
            Ok(Some(quota.with_limits(&customer.limits)?))
        },
        key,
    ))
}
