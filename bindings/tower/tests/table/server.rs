//! The server for the table in `tests/web`, whose README says what it does.
#![allow(clippy::expect_used, clippy::panic, clippy::print_stdout, reason = "this is a part of a test")]

use axum::Router;
use axum::extract::Request;
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use http::request::Parts;
use http::{Extensions, HeaderMap, HeaderName, StatusCode};
use ratelimit_any::Options;
use ratelimit_core::http::{ClientOptions, TermsOptions, TrustedProxies};
use ratelimit_core::{Config, DEFAULT_MAX_IDENTITIES, Limiter, Policy};
use ratelimit_tower::{KeyFrom, Limited, RateLimitLayer, SharedLimited, decisions};
use serde_json::Value;
use std::net::SocketAddr;
use std::str::FromStr;
use tokio::net::TcpListener;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

#[tokio::main]
async fn main() -> Result<()> {
    let routes: Vec<Value> = serde_json::from_slice(&std::fs::read(std::env::var("ROUTES")?)?)?;
    let mut app = Router::new();
    for route in routes {
        let mut handler = any(answer);
        for limit in route["limits"].as_array().ok_or("no limits")?.iter().rev() {
            let options = limit.as_object().ok_or("no options")?;
            handler = handler.layer(options.iter().try_fold(layer(limit)?, set)?);
        }
        app = app.route(route["path"].as_str().ok_or("no path")?, handler);
    }
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    println!("listening on {}", listener.local_addr()?.port());
    let service = app.layer(from_fn(recover)).into_make_service_with_connect_info::<SocketAddr>();
    Ok(axum::serve(listener, service).await?)
}

fn layer(limit: &Value) -> Result<RateLimitLayer> {
    let word = |option: &str, default| limit[option].as_str().unwrap_or(default);
    let terms = TermsOptions {
        names: limit["name"].as_str().map(str::to_owned).into_iter().collect(),
        fields: word("fields", "standard").parse()?,
        saturated_status: limit["saturated_status"].as_u64().unwrap_or(429),
    };
    let (policies, key) = (Policy::parse_stack(word("limit", ""))?, key(word("key", "peer"))?);
    if let Some(store) = limit["store"].as_str() {
        let options = Options::new().name(word("name", "")).address(store);
        let handle = options.on_store_error(word("on_store_error", "allow").parse()?).open(&policies)?;
        return Ok(RateLimitLayer::shared(SharedLimited::from_handle(handle, &terms)?, key));
    }
    let cap = limit["max_identities"].as_u64().unwrap_or(DEFAULT_MAX_IDENTITIES);
    let mut config = Config::stack(policies).max_identities(cap);
    config.lockout_ms = limit["lockout_ms"].as_u64();
    let limited = Limited::new(Limiter::from_config(config)?, &terms)?;
    if limit["plan"].is_null() {
        return Ok(RateLimitLayer::new(limited, key));
    }
    let view = move |parts: &Parts| match header::<String>(&parts.headers, "x-plan") {
        Some(plan) => Some(limited.with_limits(&plan).expect("the plan fits")),
        None => Some(limited.clone()),
    };
    Ok(RateLimitLayer::choose(view, key))
}

fn key(word: &str) -> Result<KeyFrom> {
    Ok(match word {
        "peer" => KeyFrom::ip(&ClientOptions::default())?,
        "proxy" => KeyFrom::ip(&ClientOptions { trusted_proxies: TrustedProxies::Hops(1), ..Default::default() })?,
        "header" => KeyFrom::header(HeaderName::from_static("x-key")),
        "host" => KeyFrom::header(http::header::HOST),
        "function" => KeyFrom::request(|parts| header::<String>(&parts.headers, "x-user")),
        "list" => KeyFrom::all([key("header")?, key("function")?]),
        "throws" => KeyFrom::request::<String>(|_| panic!("broken")),
        _ => return Err(format!("{word} is no key").into()),
    })
}

fn set(layer: RateLimitLayer, (option, value): (&String, &Value)) -> Result<RateLimitLayer> {
    Ok(match (option.as_str(), value.as_str()) {
        ("on_missing_key", Some(word)) => layer.on_missing_key(word.parse()?),
        ("count_preflight", _) => layer.count_preflight(value == true),
        ("dry_run", _) => layer.dry_run(value == true),
        ("enabled", _) => layer.enabled(value == true),
        ("cost", None) => layer.cost(value.as_u64().ok_or("no cost")?)?,
        ("cost", _) => layer.cost_or_free(|parts| header(&parts.headers, "x-cost").expect("the table sends it")),
        ("skip", _) => layer.skip(|parts| parts.headers.contains_key("x-skip")),
        ("refund_if", Some("success")) => layer.refund_if(|status| status.as_u16() < 400),
        ("refund_if", _) => layer.refund_if(|_| panic!("broken")),
        ("on_denied", Some("body")) => layer.on_denied(|_, _| Response::new("slow down".into())),
        ("on_denied", Some("retry")) => layer.on_denied(|_, _| {
            (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "120")]).into_response().map(|_| "slow down".into())
        }),
        ("on_denied", _) => layer.on_denied(|_, _| StatusCode::IM_A_TEAPOT.into_response().map(|_| "slow down".into())),
        _ => layer,
    })
}

fn header<T: FromStr>(headers: &HeaderMap, name: &str) -> Option<T> {
    headers.get(name)?.to_str().ok()?.parse().ok()
}

async fn answer(headers: HeaderMap, extensions: Extensions) -> (StatusCode, String) {
    let remaining: Vec<_> = decisions(&extensions).iter().map(|decision| decision.remaining.to_string()).collect();
    (header(&headers, "x-status").unwrap_or(StatusCode::OK), format!("remaining={}", remaining.join(",")))
}

/// Answers a panic with 500. axum alone closes the connection.
async fn recover(request: Request, next: Next) -> Response {
    tokio::spawn(next.run(request)).await.unwrap_or_else(|_| StatusCode::INTERNAL_SERVER_ERROR.into_response())
}
