//! Distributed limits in `ratelimit_tower`, and the whole responses that middleware is built on.

#![expect(dead_code, reason = "it only has to compile")]

use axum::http::Extensions;
use axum::http::request::Parts;
use ratelimit_core::http::{
    AttachedLimit, HeaderField, Refusal, ResponseParts, Terms, TermsOptions, missing_header_warning, respond,
};
use ratelimit_core::{Decision, Error, Policy};
use ratelimit_tower::ratelimit_any::{Handle, OpenError};
use ratelimit_tower::{BoxFuture, KeyFrom, RateLimitLayer, RequestKey, SharedLimited, SharedLimiter, decisions};
use std::num::NonZeroU32;

#[derive(Debug)]
struct CustomLimiter(Handle);

impl SharedLimiter for CustomLimiter {
    fn policies(&self) -> &[Policy] {
        SharedLimiter::policies(&self.0)
    }

    fn check<'a>(&'a self, key: &'a RequestKey, cost: NonZeroU32) -> BoxFuture<'a, Decision> {
        SharedLimiter::check(&self.0, key, cost)
    }

    fn refund<'a>(&'a self, key: &'a RequestKey, decision: &'a Decision) -> BoxFuture<'a, ()> {
        SharedLimiter::refund(&self.0, key, decision)
    }
}

fn layer(handle: Handle, key: KeyFrom) -> Result<RateLimitLayer, Error> {
    let _: fn(&ratelimit_shared::Shared) -> bool = SharedLimiter::only_counts;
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
