//! What `ratelimit_any` and `ratelimit_tower` provide so that a program needs no other crate.

#![expect(dead_code, reason = "it only has to compile")]

use ratelimit_any::{Clock, Config, DEFAULT_MAX_PAUSE_MS, Error, Handle, Limiter, ManualClock, OpenError, pause_ms};
use ratelimit_tower::{
    ClientOptions, FieldStyle, KeyFrom, OnMissingKey, OnStoreError, Options, RateLimitLayer, Statuses, TermsOptions,
    TrustedProxies,
};

fn limiter(config: Config, clock: ManualClock) -> Result<Limiter, Error> {
    let _: u64 = pause_ms(429, &[], Clock::system().now_ms(), DEFAULT_MAX_PAUSE_MS);
    ratelimit_core::Limiter::from_config(config.clock(clock))
}

fn layer(fields: FieldStyle, missing: OnMissingKey, statuses: Statuses) -> Result<RateLimitLayer, OpenError> {
    let _: fn(Handle, KeyFrom) -> Result<RateLimitLayer, Error> = RateLimitLayer::from_handle;
    let _: ratelimit_core::http::TermsOptions = TermsOptions { fields, ..TermsOptions::default() };
    let key = KeyFrom::ip(&ClientOptions { trusted_proxies: TrustedProxies::Hops(1), ..ClientOptions::default() })?;
    let handle = Options::new().on_store_error(OnStoreError::Local).open_str("5/minute")?;
    Ok(RateLimitLayer::from_handle(handle, key)?.on_missing_key(missing).refund_statuses(statuses))
}

const _: fn(ratelimit_any::Field) -> ratelimit_core::Field = |field| field;
const _: fn(ratelimit_any::Restored) -> ratelimit_core::Restored = |restored| restored;
const _: fn(ratelimit_any::RestoreError) -> ratelimit_core::RestoreError = |error| error;
const _: fn(ratelimit_tower::Handle) -> Handle = |handle| handle;
const _: fn(ratelimit_tower::OpenError) -> OpenError = |error| error;
