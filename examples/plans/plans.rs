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
    per_minute: u32,
    per_month: u32,
}

/// Returns the API. Open `rate` with `60/minute` and `quota` with `1000/month`, each under its own name.
///
/// Editing those strings resets the counters, so change a plan's numbers instead. A new limit gets its own handle.
pub(crate) fn api(rate: Handle, quota: Handle) -> Result<Router, OpenError> {
    let by_rate = by_customer(rate, |customer| format!("{}/minute", customer.per_minute))?;
    let by_quota = by_customer(quota, |customer| format!("{}/month", customer.per_month))?;
    let routes = Router::new().route("/api", get(|| async { "hello" }));
    // The last layer runs first, so a request that the rate denies uses no quota.
    Ok(routes.layer(by_quota).layer(by_rate).layer(map_request(authenticate)))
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
        b"key-of-acme" => Some(Customer { id: "acme".into(), per_minute: 600, per_month: 100_000 }),
        _ => None,
    }
}

/// Checks each customer through a view of `limiter`. A request gets a 500 if no authentication has run before.
fn by_customer(limiter: Handle, policy_of: fn(&Customer) -> String) -> Result<RateLimitLayer, OpenError> {
    let limiter = SharedLimited::from_handle(limiter, &TermsOptions::default())?;
    let key = KeyFrom::request(|parts| Some(parts.extensions.get::<Customer>()?.id.clone()));
    Ok(RateLimitLayer::try_choose_shared(
        move |parts| {
            let customer = parts.extensions.get::<Customer>().ok_or("no customer")?;
            Ok(Some(limiter.with_limits(&policy_of(customer))?))
        },
        key,
    ))
}
