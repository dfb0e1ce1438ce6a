//! Rate limiting middleware for axum, tonic and hyper servers, as a tower layer.
//!
//! ```
//! use axum::{Router, routing::{get, post}};
//! use ratelimit_core::Limiter;
//! use ratelimit_core::http::{ClientOptions, TermsOptions};
//! use ratelimit_tower::{KeyFrom, Limited, RateLimitLayer};
//!
//! let limited = |text: &str, name: &str| {
//!     let options = TermsOptions { names: vec![name.to_owned()], ..TermsOptions::default() };
//!     Limited::new(text.parse::<Limiter>()?, &options)
//! };
//! let by_ip = KeyFrom::ip(&ClientOptions::default())?;
//! let site = RateLimitLayer::new(limited("100/minute", "site")?, by_ip.clone());
//! let logins = RateLimitLayer::new(limited("sliding 5/hour", "login")?, by_ip)
//!     .refund_if(|status| status.is_success()); // Only failures count.
//!
//! let app: Router = Router::new()
//!     .route("/login", post(|| async { "welcome" }).layer(logins))
//!     .route("/", get(|| async { "hello" }))
//!     .layer(site);
//! // axum::serve(listener, app.into_make_service_with_connect_info::<SocketAddr>())
//! # let _ = app;
//! # Ok::<(), ratelimit_core::Error>(())
//! ```
//!
//! With axum, start the server with `app.into_make_service_with_connect_info::<SocketAddr>()`. Otherwise the client's
//! address is unknown and all clients share one counter. Behind a proxy or load balancer, set
//! [`trusted_proxies`](ratelimit_core::http::ClientOptions::trusted_proxies).
//!
//! Put any CORS layer outside this one, so that browser scripts can read denials.
//!
//! gRPC has its own status codes. With tonic, return `tonic::Status::resource_exhausted("…").into_http()` from
//! [`on_denied`](RateLimitLayer::on_denied).
//!
//! Keys, headers and denial responses come from [`ratelimit_core::http`] and are the same in every language. No lock is
//! held across an await, and request and response bodies are not modified.

mod attached;
mod body;
mod charge;
#[cfg(feature = "shared")]
mod concurrency;
mod dry_run;
mod fields;
mod key;
mod layer;
mod limited;
mod peer;
mod service;
mod settings;
mod shared;
#[cfg(feature = "shared")]
mod stores;
mod warning;

pub use attached::decisions;
pub use body::RefusalBody;
#[cfg(feature = "shared")]
pub use concurrency::{ConcurrencyLayer, ConcurrencyLimited, ConcurrencyService, LeasedBody};
pub use key::{BoxFuture, KeyFrom, RequestKey};
pub use layer::RateLimitLayer;
pub use limited::Limited;
#[cfg(feature = "shared")]
pub use ratelimit_any;
pub use ratelimit_core;
pub use service::{RateLimit, ResponseFuture};
pub use shared::{SharedLimited, SharedLimiter};
