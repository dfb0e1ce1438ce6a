//! Distributed limits in `ratelimit_tower`, and the whole responses that middleware is built on.

#![expect(dead_code, reason = "it only has to compile")]

use axum::http::Extensions;
use axum::http::request::Parts;
use ratelimit_core::http::{
    AttachedLimit, HeaderField, Refusal, ResponseParts, Terms, TermsOptions, missing_header_warning, respond,
};
use ratelimit_core::{Decision, Error};
use ratelimit_tower::ratelimit_any::{Handle, OpenError};
use ratelimit_tower::{KeyFrom, Limited, RateLimitLayer, SharedLimited, decisions};

type Choose<T> = fn(&Parts) -> Result<Option<T>, Box<dyn std::error::Error + Send + Sync>>;

fn layer(handle: Handle, key: KeyFrom) -> Result<RateLimitLayer, Error> {
    let _: fn(Choose<Limited>, KeyFrom) -> RateLimitLayer = RateLimitLayer::try_choose;
    let _: fn(Choose<SharedLimited>, KeyFrom) -> RateLimitLayer = RateLimitLayer::try_choose_shared;
    let _: fn(&Limited, &str) -> Result<Limited, Error> = Limited::with_limits;
    let _: fn(&SharedLimited, &str) -> Result<SharedLimited, Error> = SharedLimited::with_limits;
    let _: fn(SharedLimited, KeyFrom) -> RateLimitLayer = RateLimitLayer::shared;
    let _: fn(&Extensions) -> Vec<Decision> = decisions;
    let _: Result<RateLimitLayer, OpenError> = RateLimitLayer::open("5/minute", "api", "memory://", key.clone());
    let limited: SharedLimited = SharedLimited::from_handle(handle, &TermsOptions::default())?;
    let _: &Terms = limited.terms();
    let layer = RateLimitLayer::choose_shared(move |_: &Parts| Some(limited.clone()), key);
    Ok(layer.cost_or_free(|_: &Parts| 0_u32).enabled(true))
}

fn response(terms: &Terms, accept: &[&[u8]]) {
    let _: String = missing_header_warning("x-user");
    let ResponseParts { fields, refusal, warning } = respond(&[AttachedLimit::not_asked(terms)], accept);
    let _: (Vec<HeaderField<'_>>, Option<Refusal>, Option<String>) = (fields, refusal, warning);
}
