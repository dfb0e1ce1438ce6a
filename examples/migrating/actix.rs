//! Replaces actix-governor with a middleware function. A client gets a 429 on its sixth request in a row.
//!
//! Copy this file to `src/main.rs`, and add the crates, where `URL` is that of this repository:
//!
//! ```sh
//! cargo add actix-web --no-default-features --features macros
//! cargo add --git URL ratelimit-any --no-default-features
//! ```
//!
//! Behind a proxy, `peer_addr` is the proxy's address, so all clients would share one limit. Do not switch to
//! `realip_remote_addr`, which clients can forge. `ratelimit_core::http` finds the client behind trusted proxies, and
//! builds the `RateLimit` headers.

use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::middleware::{Next, from_fn};
use actix_web::{App, Error, HttpResponse, HttpServer, web};
use ratelimit_any::{Handle, Key, Options};

async fn limit_by_ip(
    limit: web::Data<Handle>,
    request: ServiceRequest,
    next: Next<impl MessageBody + 'static>,
) -> Result<ServiceResponse<BoxBody>, Error> {
    let peer = request.peer_addr();
    let key = peer.map_or(Key::from("unknown"), |peer| Key::from(peer.ip()));
    let decision = limit.check(key).await;
    if decision.is_allowed() {
        return Ok(next.call(request).await?.map_into_boxed_body());
    }
    let mut denial = HttpResponse::TooManyRequests();
    if let Some(seconds) = decision.retry_after_seconds() {
        denial.insert_header(("retry-after", seconds));
    }
    Ok(request.into_response(denial.finish()))
}

#[actix_web::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Open it outside the closure, or each worker would have its own counters.
    let limit = web::Data::new(Options::new().open_str("bucket 5 + 1/minute")?);
    let server = HttpServer::new(move || {
        App::new().app_data(limit.clone()).wrap(from_fn(limit_by_ip)).route("/", web::get().to(async || "hello"))
    })
    .bind(std::env::args().nth(1).unwrap_or("127.0.0.1:8000".into()))?;
    println!("listening on {}", server.addrs()[0]);
    Ok(server.run().await?)
}
