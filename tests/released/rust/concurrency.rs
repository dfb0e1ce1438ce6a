//! Concurrency limits in `ratelimit_any` and `ratelimit_tower`.

use crate::{is_displayed, is_plain, is_shared};
use axum::Router;
use axum::http::{Response, request::Parts};
use ratelimit_any::{AcquireError, CallError, Concurrency, Lease, OpenError, Options, Pending};
use ratelimit_core::http::{OnMissingKey, Terms, TermsOptions};
use ratelimit_core::{Decision, Error, Stats};
use ratelimit_tower::{ConcurrencyLayer, ConcurrencyLimited, ConcurrencyService, KeyFrom, LeasedBody};
use std::time::Duration;

#[test]
fn leases_are_acquired_and_released() {
    let _: fn(&Options, u64, Option<u64>) -> Result<Concurrency, OpenError> = Options::open_concurrency;
    let _: fn(&Concurrency, u64) -> Result<Concurrency, OpenError> = Concurrency::with_limit;
    let _: fn(&Concurrency) -> Stats = Concurrency::stats;
    let _: fn(&Concurrency) -> Pending<Result<(), CallError>> = Concurrency::clear;
    let _: fn(&Concurrency) = Concurrency::close;
    let _: fn(&Lease) -> &Decision = Lease::decision;
    let _: fn(Lease) -> Pending<()> = Lease::release;
    let _: fn(CallError) -> AcquireError = AcquireError::Call;
    is_shared::<(Concurrency, Lease)>();
    is_plain::<AcquireError>();
    is_displayed::<AcquireError>();
    let _: fn(AcquireError) -> Box<dyn std::error::Error + Send + Sync> = Box::from;

    let jobs = Options::new().open_concurrency(1, None).unwrap();
    assert_eq!(jobs.ready(Duration::from_secs(1)).wait(), Ok::<(), CallError>(()));
    let _lease: Lease = jobs.acquire("ada", None).wait().unwrap();
    assert!(matches!(jobs.try_acquire("ada").wait(), Err(AcquireError::Denied(Decision { .. }))));
    assert!(jobs.acquire("ada", Duration::ZERO).wait().is_err());
    assert_eq!([jobs.limit(), jobs.clone().in_flight("ada").wait()], [1_u32; 2]);
}

#[test]
fn places_are_reserved_and_released_by_id() {
    let jobs = Options::new().open_concurrency(1, Some(86_400_000)).unwrap();
    let reserved: Pending<Result<Decision, CallError>> = jobs.reserve("ada", "run-1");
    assert!(reserved.wait().unwrap().is_allowed());
    let released: Pending<Result<bool, CallError>> = jobs.release("ada", "run-1");
    assert_eq!(released.wait(), Ok(true));
}

#[test]
fn a_concurrency_limit_is_a_layer() {
    let _: fn(u32, &TermsOptions) -> Result<Terms, Error> = Terms::concurrency;
    let _: fn(Concurrency, &TermsOptions) -> Result<ConcurrencyLimited, Error> = ConcurrencyLimited::new;
    let _: fn(&ConcurrencyLimited, u64) -> Result<ConcurrencyLimited, OpenError> = ConcurrencyLimited::with_limit;
    let _: fn(ConcurrencyLimited, KeyFrom) -> ConcurrencyLayer = ConcurrencyLayer::new;
    is_shared::<(ConcurrencyService<()>, LeasedBody<String>)>();
    let _ = |limited: ConcurrencyLimited, key: KeyFrom| -> Router {
        let layer = ConcurrencyLayer::try_choose(move |_: &Parts| Ok(Some(limited.with_limit(2)?)), key)
            .skip(|_: &Parts| false)
            .count_preflight(false)
            .enabled(true)
            .dry_run(false)
            .on_denied(|_: &Parts, _: &Decision| Response::new("busy".into()))
            .on_missing_key(OnMissingKey::Deny);
        Router::new().layer(layer)
    };
}
