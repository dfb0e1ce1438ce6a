//! Rate limits for axum, tonic and hyper servers, as a tower layer.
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
//! With axum, start the server with `app.into_make_service_with_connect_info::<SocketAddr>()`. Without it the client's
//! address is not known, and all clients share one limit. If there is a proxy in front of the server, set
//! [`trusted_proxies`](ratelimit_core::http::ClientOptions::trusted_proxies).
//!
//! Put a CORS layer outside the limit: then a browser's script can read a refusal too.
//!
//! gRPC has its own status fields. With tonic, answer refused requests in [`on_denied`](RateLimitLayer::on_denied) with
//! `tonic::Status::resource_exhausted("…").into_http()`.
//!
//! Keys, fields and refusals come from [`ratelimit_core::http`] and are the same in every language. No lock is held
//! during a wait. The bodies of requests and responses are not changed.

mod attached;
mod body;
mod charge;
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
pub use key::{BoxFuture, KeyFrom, RequestKey};
pub use layer::RateLimitLayer;
pub use limited::Limited;
#[cfg(feature = "shared")]
pub use ratelimit_any;
pub use ratelimit_core;
pub use service::{RateLimit, ResponseFuture};
pub use shared::{SharedLimited, SharedLimiter};
