//! The crate `ratelimit_host`.

use crate::is_shared;
use ratelimit_core::{Decision, Error, Limiter, Policy, Stats, WaitError};
use ratelimit_host::{AnyLimiter, HostLimiter, OnStoreError, OpenError, OpenOptions};
use ratelimit_tower::{KeyFrom, RateLimitLayer, SharedLimited};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// The calls that both limiters of the crate have.
macro_rules! calls {
    ($limiter:ident) => {
        let decision: Decision = $limiter.check("ada");
        let _: Decision = $limiter.peek("ada");
        let _: [Result<Decision, Error>; 2] = [$limiter.check_cost("ada", 1_u64), $limiter.peek_cost("ada", 1_u64)];
        let _: [Result<Decision, Error>; 2] = [$limiter.check_at("ada", 5, 1), $limiter.peek_at("ada", 5, 1)];
        let _: Result<Vec<Decision>, Error> = $limiter.check_many(&["ada"], 1);
        let _: Result<(), Error> = $limiter.check_each_at(&["ada"], 5, 1, |_: Decision| ());
        let _: Result<Decision, WaitError> = $limiter.consume_blocking("ada", 1, Some(Duration::ZERO));
        let _: [u32; 2] = [$limiter.remaining("ada"), $limiter.refund("ada", &decision)];
        let _: [Result<u32, Error>; 2] = [$limiter.remaining_at("ada", 5), $limiter.refund_at("ada", &decision, 5)];
        let _: [bool; 3] = [$limiter.allow("ada"), $limiter.reset("ada"), $limiter.is_empty()];
        let _: [u64; 4] = [$limiter.sweep(), $limiter.len(), $limiter.now_ms(), $limiter.max_identities()];
        let _: (Result<u64, Error>, Stats, &[Policy]) = ($limiter.sweep_at(5), $limiter.stats(), $limiter.policies());
        let () = $limiter.clear();
        let () = $limiter.close();
    };
}

#[expect(dead_code, reason = "it only has to compile")]
async fn in_a_folder(policies: &[Policy]) -> Result<(), OpenError> {
    let _: OpenOptions = OpenOptions::default().clone();
    let options: OpenOptions = OpenOptions::new()
        .max_identities(10_u64)
        .max_waiters(10_u32)
        .deadline(Duration::from_millis(50))
        .on_store_error(OnStoreError::Deny)
        .on_warning(|_: &str| ());
    let _: Result<HostLimiter, OpenError> = options.open(Path::new("limits"), "login", policies);
    let limiter: HostLimiter = HostLimiter::open("limits", "login", policies)?;
    let _: (&str, &Path) = (limiter.name(), limiter.path());
    let _: Result<Decision, WaitError> = limiter.consume("ada", 1, None).await;
    let _: Result<Decision, WaitError> = limiter.consume_with("ada", 1, None, tokio::time::sleep).await;
    calls!(limiter);
    let limited: Result<SharedLimited, Error> = SharedLimited::new(Arc::new(limiter), &Default::default());
    let _: RateLimitLayer = RateLimitLayer::shared(limited.unwrap(), KeyFrom::all([])).count_preflight(true);
    Ok(())
}

#[test]
fn either_limiter_has_the_same_calls() {
    let limiter = AnyLimiter::Memory("100/minute".parse().unwrap());
    calls!(limiter);
    assert_eq!(limiter.in_memory().map(Limiter::len), Some(0));
    let _: Result<Limiter, Box<HostLimiter>> = match limiter {
        AnyLimiter::Memory(limiter) => Ok(limiter),
        AnyLimiter::Host(limiter) => Err(limiter),
    };
    is_shared::<(AnyLimiter, HostLimiter, OpenOptions)>();
}
