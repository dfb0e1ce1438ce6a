//! An API with two limits for each client: 100 requests a minute, and 5 reports an hour. For a login, see
//! docs/languages/rust.md.
//!
//! ```console
//! $ cargo run -p example-axum            # or with an address: 127.0.0.1:3000
//! $ curl -i localhost:3000/
//! $ curl -i -X POST localhost:3000/reports
//! ```

use axum::Router;
use axum::http::{HeaderName, StatusCode};
use axum::routing::{get, post};
use ratelimit_tower::{ClientOptions, KeyFrom, Options, RateLimitLayer};
use std::error::Error;
use std::net::SocketAddr;
use tokio::net::TcpListener;
use tower_http::cors::{Any, CorsLayer};

fn app() -> Result<Router, Box<dyn Error>> {
    // To share the limits between processes, use a URL such as redis://cache:6379. TLS needs the feature `tls-ring`.
    let named = |name| Options::new().name(name).address("memory://");
    // Behind a proxy or load balancer, add your platform's setting from docs/guides/proxies.md.
    let by_ip = KeyFrom::ip(&ClientOptions::default())?;
    let site = RateLimitLayer::from_handle(named("site").open_str("100/minute")?, by_ip.clone())?;
    let reports = RateLimitLayer::from_handle(named("reports").open_str("sliding 5/hour")?, by_ip)?;
    let create_report = post(|| async { StatusCode::ACCEPTED }).route_layer(reports);
    // CORS goes outside the rate limit, so that scripts on other origins can read denials too.
    let readable = ["retry-after", "ratelimit", "ratelimit-policy"].map(HeaderName::from_static);
    let cors = CorsLayer::new().allow_origin(Any).allow_headers(Any).expose_headers(readable);
    Ok(Router::new().route("/reports", create_report).route("/", get(|| async { "hello\n" })).layer(site).layer(cors))
}

#[tokio::main]
#[expect(clippy::print_stdout, reason = "it prints its address")]
async fn main() -> Result<(), Box<dyn Error>> {
    let address = std::env::args().nth(1).unwrap_or_else(|| "127.0.0.1:3000".to_owned());
    let listener = TcpListener::bind(address).await?;
    println!("listening on {}", listener.local_addr()?);
    // Connect info provides the client's address. Without it, all clients share one counter.
    axum::serve(listener, app()?.into_make_service_with_connect_info::<SocketAddr>()).await?;
    Ok(())
}
