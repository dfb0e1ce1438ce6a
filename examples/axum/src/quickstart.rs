//! The program of `docs/quickstart/rust.md`. A test keeps the two equal.

#![expect(clippy::print_stdout, reason = "it prints its address")]

use axum::{Router, routing::get};
use ratelimit_tower::{ClientOptions, KeyFrom, Options, RateLimitLayer};
use std::{env, net::SocketAddr};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let limit = RateLimitLayer::from_handle(
        Options::new()
            .name("api")
            .address(&env::var("LIMITS").unwrap_or("memory://".into()))
            .open_str("sliding 5/minute")?,
        KeyFrom::ip(&ClientOptions::default())?,
    )?;
    let app = Router::new().route("/", get(async || "hello")).layer(limit);

    let address = env::args().nth(1).unwrap_or("127.0.0.1:8000".into());
    let listener = tokio::net::TcpListener::bind(address).await?;
    println!("listening on {}", listener.local_addr()?);
    // Without connect info, the client's IP is unknown and all share one counter.
    let app = app.into_make_service_with_connect_info::<SocketAddr>();
    Ok(axum::serve(listener, app).await?)
}
