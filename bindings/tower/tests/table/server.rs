//! The server for `tests/web`, whose README says what it does.
#![allow(clippy::expect_used, clippy::panic, clippy::print_stdout, reason = "this is a part of a test")]

mod handler;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use http::request::Parts;
use http::{HeaderMap, HeaderName, StatusCode};
use http_body_util::BodyExt;
use ratelimit_any::{Handle, Options};
use ratelimit_core::http::{ClientOptions, TermsOptions, TrustedProxies};
use ratelimit_core::{Config, DEFAULT_MAX_IDENTITIES, Limiter, ManualClock, Policy};
use ratelimit_tower::{KeyFrom, Limited, RateLimitLayer, SharedLimited};
use serde_json::Value;
use std::collections::HashMap;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::str::FromStr;
use std::sync::{Arc, LazyLock};
use std::task::Poll;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::Notify;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;
type Limiters = HashMap<String, Handle>;

/// Notified by a handler that waits to be cancelled.
static CANCEL: Notify = Notify::const_new();
/// The clock of all limiters without a store.
static CLOCK: LazyLock<ManualClock> = LazyLock::new(ManualClock::default);

#[tokio::main]
async fn main() -> Result<()> {
    let routes: Vec<Value> = serde_json::from_slice(&std::fs::read(std::env::var("ROUTES")?)?)?;
    log::set_logger(&Logger).map_err(|error| error.to_string())?;
    log::set_max_level(log::LevelFilter::Info);
    let (mut app, mut limiters) = (Router::new(), Limiters::new());
    for route in routes {
        let mut limits = Vec::new();
        for limit in route["limits"].as_array().ok_or("no limits")? {
            let options = limit.as_object().ok_or("no options")?;
            limits.push(options.iter().try_fold(layer(limit, &mut limiters)?, set)?);
        }
        let mut handler = any(handler::answer).with_state(limits.clone().into()).layer(from_fn(time_out));
        for limit in limits.into_iter().rev() {
            handler = handler.layer(limit);
        }
        app = app.route(route["path"].as_str().ok_or("no path")?, handler);
    }
    let app = app.route("/usage", any(usage).with_state(Arc::new(limiters)));
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    println!("listening on {}", listener.local_addr()?.port());
    let app = app.layer(from_fn(add_outer_header)).layer(from_fn(supervise));
    let service = app.into_make_service_with_connect_info::<SocketAddr>();
    Ok(axum::serve(listener, service).await?)
}

fn layer(limit: &Value, limiters: &mut Limiters) -> Result<RateLimitLayer> {
    let word = |option: &str, default| limit[option].as_str().unwrap_or(default);
    let terms = TermsOptions {
        names: limit["name"].as_str().map(str::to_owned).into_iter().collect(),
        fields: word("fields", "standard").parse()?,
        saturated_status: limit["saturated_status"].as_u64().unwrap_or(429),
    };
    let (policies, key) = (Policy::parse_stack(word("limit", ""))?, key(word("key", "peer"))?);
    let (name, own_view) = (word("limiter", word("name", "")), limit["view"].as_str().map(str::to_owned));
    let plan = move |parts: &Parts| header::<String>(&parts.headers, "x-plan").or_else(|| own_view.clone());
    let has_plans = !(limit["plan"].is_null() && limit["view"].is_null());
    let handle = match limiters.get(name).filter(|_| limit["limiter"].is_string()) {
        Some(known) => known.clone(),
        None => open(limit, name, policies)?,
    };
    limiters.insert(name.to_owned(), handle.clone());
    if let Some(key) = limit["blocked"].as_str() {
        let _ = handle.block(key, 3_600_000).wait()?;
    }
    if let Some(limiter) = handle.memory() {
        // Another handle to the same counters.
        let limited = Limited::new(limiter.with_policies(limiter.policies())?, &terms)?;
        if !has_plans {
            return Ok(RateLimitLayer::new(limited, key));
        }
        let view = move |parts: &Parts| match plan(parts) {
            Some(plan) => Some(limited.with_limits(&plan).expect("the plan fits")),
            None => Some(limited.clone()),
        };
        return Ok(RateLimitLayer::choose(view, key));
    }
    let limited = SharedLimited::from_handle(handle, &terms)?;
    Ok(match has_plans {
        true => RateLimitLayer::choose_shared(move |parts| limited.with_limits(&plan(parts)?).ok(), key),
        false => RateLimitLayer::shared(limited, key),
    })
}

fn open(limit: &Value, name: &str, policies: Vec<Policy>) -> Result<Handle> {
    let lockout_ms = limit["lockout_ms"].as_u64();
    if let Some(store) = limit["store"].as_str() {
        let mut options = Options::new().name(name).address(store).deadline(Duration::from_secs(60));
        if let Some(rule) = limit["on_store_error"].as_str() {
            options = options.on_store_error(rule.parse()?);
        }
        return Ok(lockout_ms.into_iter().fold(options, Options::lockout_ms).open(&policies)?);
    }
    let cap = limit["max_identities"].as_u64().unwrap_or(DEFAULT_MAX_IDENTITIES);
    let mut config = Config::stack(policies).max_identities(cap).clock(CLOCK.clone());
    config.lockout_ms = lockout_ms;
    Ok(Arc::new(Limiter::from_config(config)?).into())
}

fn key(word: &str) -> Result<KeyFrom> {
    Ok(match word {
        "ip" | "peer" => KeyFrom::ip(&ClientOptions::default())?,
        "proxy" => KeyFrom::ip(&ClientOptions { trusted_proxies: TrustedProxies::Hops(1), ..Default::default() })?,
        "header" => KeyFrom::header(HeaderName::from_static("x-key")),
        "Authorization" | "PROXY-AUTHORIZATION" | "cookie" => KeyFrom::header(word.parse()?),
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
        ("roll_back", _) => layer.roll_back(value == true),
        ("count_preflight", _) => layer.count_preflight(value == true),
        ("dry_run", _) => layer.dry_run(value == true),
        ("enabled", _) => layer.enabled(value == true),
        ("cost", None) => layer.cost(value.as_u64().ok_or("no cost")?)?,
        ("cost", _) => layer.cost_or_free(|parts| header(&parts.headers, "x-cost").expect("the table sends it")),
        ("skip", _) => layer.skip(|parts| parts.headers.contains_key("x-skip")),
        ("refund_if", Some("success")) => layer.refund_if(|status| status.as_u16() < 400),
        ("refund_if", Some("failure")) => layer.refund_if(|status| status.is_server_error()),
        ("refund_if", Some("always")) => layer.refund_if(|_| true),
        ("refund_if", _) => layer.refund_if(|_| panic!("broken")),
        ("on_denied", Some("body")) => layer.on_denied(|_, _| Response::new("slow down".into())),
        ("on_denied", Some("retry")) => layer.on_denied(|_, _| {
            (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "120")]).into_response().map(|_| "slow down".into())
        }),
        ("on_denied", Some("cacheable")) => layer.on_denied(|_, _| {
            let head = (StatusCode::TOO_MANY_REQUESTS, [("cache-control", "max-age=5")]);
            head.into_response().map(|_| "slow down".into())
        }),
        ("on_denied", _) => layer.on_denied(|_, _| StatusCode::IM_A_TEAPOT.into_response().map(|_| "slow down".into())),
        _ => layer,
    })
}

fn header<T: FromStr>(headers: &HeaderMap, name: &str) -> Option<T> {
    headers.get(name)?.to_str().ok()?.parse().ok()
}

async fn usage(State(limiters): State<Arc<Limiters>>, headers: HeaderMap) -> String {
    handler::finish_calls().await;
    let mut used = Vec::new();
    for name in header::<String>(&headers, "x-limiters").unwrap_or_default().split_whitespace() {
        for key in ["ada", "bob"] {
            used.push(limiters[name].usage(key).await.expect("the store works")[0].used.to_string());
        }
    }
    used.join(",")
}

/// A timeout inside the limits. One outside would drop them together with the handler.
async fn time_out(request: Request, next: Next) -> Response {
    if request.headers().get("x-end").is_none_or(|end| end != "timeout") {
        return next.run(request).await;
    }
    let response = tokio::time::timeout(Duration::from_millis(1), next.run(request)).await;
    response.unwrap_or_else(|_| StatusCode::GATEWAY_TIMEOUT.into_response())
}

/// Adds the header that a request asks for to a response that lacks it, outside the limits.
async fn add_outer_header(request: Request, next: Next) -> Response {
    let line = header::<String>(request.headers(), "x-outer").unwrap_or_default();
    let mut response = next.run(request).await;
    if let Some((name, value)) = line.split_once(": ") {
        let name = HeaderName::from_str(name).expect("it is a name");
        response.headers_mut().entry(name).or_insert(value.parse().expect("it is a value"));
    }
    response
}

struct Logger;

impl log::Log for Logger {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        println!("{}", record.args());
    }

    fn flush(&self) {}
}

/// Prints the end of a request, also if hyper drops it.
struct EndReporter;

impl Drop for EndReporter {
    fn drop(&mut self) {
        println!("request ended");
    }
}

/// Runs outside the limits, which a cancellation or a disconnect drops together with the handler.
async fn supervise(request: Request, next: Next) -> Response {
    match header::<String>(request.headers(), "x-end").as_deref() {
        Some("cancel") => tokio::select! {
            response = recover(request, next) => response,
            () = CANCEL.notified() => StatusCode::GATEWAY_TIMEOUT.into_response(),
        },
        Some("disconnect") => {
            let _reporter = EndReporter;
            recover(request, next).await
        }
        Some("abort") => {
            let reporter = EndReporter;
            // The closure keeps the reporter, and is dropped after the body that it wraps.
            let keep = move |error| {
                let _ = &reporter;
                error
            };
            recover(request, next).await.map(|body| Body::new(body.map_err(keep)))
        }
        _ => recover(request, next).await,
    }
}

/// Answers a panic with 500. axum alone closes the connection.
async fn recover(request: Request, next: Next) -> Response {
    let mut response = pin!(next.run(request));
    poll_fn(|context| {
        let polled = catch_unwind(AssertUnwindSafe(|| response.as_mut().poll(context)));
        polled.unwrap_or_else(|_| Poll::Ready(StatusCode::INTERNAL_SERVER_ERROR.into_response()))
    })
    .await
}
