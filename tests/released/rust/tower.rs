//! The crate `ratelimit_tower`.

use crate::is_shared;
use axum::body::Bytes;
use axum::http::request::Parts;
use axum::http::{Extensions, HeaderName, Response, StatusCode};
use ratelimit_tower::ratelimit_core::http::{AddressKey, ClientOptions, OnMissingKey, Statuses, Terms, TermsOptions};
use ratelimit_tower::ratelimit_core::{AsKey, Decision, Error, Key, Limiter};
use ratelimit_tower::{
    BoxFuture, Correction, KeyFrom, Limited, RateLimit, RateLimitLayer, RefusalBody, RequestKey, ResponseFuture,
    Settlement,
};
use std::num::NonZeroU32;
use std::sync::Arc;

#[test]
fn a_layer_is_made_with_every_setting() -> Result<(), Error> {
    let limited: Limited = Limited::new("5/minute".parse::<Limiter>()?, &TermsOptions::default())?;
    Limited::new(Arc::new("5/minute".parse::<Limiter>()?), &TermsOptions::default())?;
    let _: (&Limiter, &Terms) = (limited.limiter(), limited.terms());
    let by_ip: KeyFrom = KeyFrom::ip(&ClientOptions::default())?;
    let by_function = KeyFrom::request(|parts: &Parts| parts.uri.host().map(str::to_owned));
    let by_future = KeyFrom::request_async(|parts: &Parts| -> BoxFuture<'_, Option<RequestKey>> {
        Box::pin(async move { parts.uri.host().map(RequestKey::from) })
    });
    let all = KeyFrom::all([by_ip.clone(), KeyFrom::header(HeaderName::from_static("x-user")), by_function, by_future]);
    let _ = KeyFrom::all(vec![by_ip.clone()]);
    let layer: RateLimitLayer = RateLimitLayer::new(limited.clone(), all)
        .cost(2)?
        .cost_of(|_: &Parts| NonZeroU32::MIN)
        .skip(|parts: &Parts| parts.uri.path() == "/health")
        .dry_run(false)
        .roll_back(true)
        .on_denied(|_: &Parts, _: &Decision| Response::new(Bytes::new()))
        .on_missing_key(OnMissingKey::Deny)
        .refund_if(|status: StatusCode| status.is_success())
        .refund_statuses(Statuses::default());
    RateLimitLayer::choose(move |_: &Parts| Some(limited.clone()), by_ip);
    let settlement: Settlement = layer.settlement(&Extensions::new());
    let _: [Correction; 3] = [settlement.settle(3_u32), settlement.refund(), settlement.clone().reset()];
    let _: axum::Router = axum::Router::new().layer(layer);
    Ok(())
}

#[test]
fn keys_and_bodies_are_made() {
    let keys = [
        RequestKey::from("ada"),
        RequestKey::from(String::from("ada")),
        RequestKey::from(vec![1_u8]),
        RequestKey::from(Key::parts(&["ada"])),
        RequestKey::from(AddressKey::unknown()),
    ];
    assert!(keys[0] == keys[1] && keys[0].as_key().bytes() == b"ada");
    let _: axum::body::Body = RefusalBody::of(Bytes::new());
    assert_eq!(<String as RefusalBody>::of("denied".into()), "denied");
    is_shared::<KeyFrom>();
    is_shared::<Limited>();
    is_shared::<RateLimitLayer>();
    is_shared::<RateLimit<()>>();
    is_shared::<Settlement>();
    fn can_be_spawned<F: Future<Output = ()> + Send + 'static>() {}
    can_be_spawned::<Correction>();
    fn is_future<F: Future>() {}
    is_future::<ResponseFuture<std::future::Ready<Result<Response<()>, ()>>, (), ()>>();
}
