//! Views, true costs, blocks, and calls on several limiters.

use crate::is_plain;
use ratelimit_any::{CallError, Handle, Options, Pending};
use ratelimit_core::{AsKey, Config, Decision, Decisions, Error, KeyRef, Limiter, Policy, WaitError};
use std::time::Duration;

#[test]
fn in_a_limiter() -> Result<(), Error> {
    let config: Config = Config::stack(Policy::parse_stack("sliding 5/hour")?).lockout_ms(1_000_u64);
    let _: Option<u64> = config.lockout_ms;
    let limiter = Limiter::from_config(config)?;
    let view: Limiter = limiter.with_limits("sliding 9/hour")?;
    let _: Result<Limiter, Error> = limiter.with_policies(view.policies());
    let held: Decision = view.charge("ada", 7_u64)?;
    let change: Result<i64, Error> = view.settle("ada", &held, 2_u64);
    let blocked: bool = view.block("ada", 3_600_000_u64)?.blocked;
    assert_eq!((change, blocked), (Ok(-5), true));
    let _: [Result<Decision, Error>; 2] = [view.charge_at("ada", 5_u64, 1_u64), view.block_at("ada", 5_u64, 1_u64)];
    let _: Result<i64, Error> = view.settle_at("ada", &held, 5_u64, 7_u64);

    let parts: &[(&Limiter, KeyRef<'_>, u64)] = &[(&limiter, "bob".as_key(), 1), (&view, "ada".as_key(), 1)];
    let got: Decisions = ratelimit_core::check_all(parts)?;
    assert_eq!((got.is_allowed(), got.index), (false, Some(1_usize)));
    let _: (Vec<Decision>, Option<Decision>) = (got.decisions, got.refusal);
    let _: Result<Decisions, Error> = ratelimit_core::check_all_at(parts, 5_u64);
    let _: Result<Decisions, WaitError> = ratelimit_core::consume_all_blocking(parts, Some(Duration::ZERO));
    is_plain::<Decisions>();
    Ok(())
}

#[test]
fn in_a_handle() -> Result<(), CallError> {
    let options: Options = Options::new().lockout_ms(1_000_u64).set("lockout_ms", "2000").unwrap();
    let handle = options.open(&Policy::parse_stack("sliding 5/hour")?).unwrap();
    let view: Handle = handle.with_limits("sliding 9/hour")?;
    let _: Result<Handle, CallError> = handle.with_policies(view.policies());
    let held: Pending<Result<Decision, CallError>> = view.charge("ada", 7_u64);
    let change: Pending<Result<i64, CallError>> = view.settle("ada", &held.wait()?, 2_u64);
    assert_eq!(change.wait(), Ok(-5));
    let _block: Pending<Result<Decision, CallError>> = view.block("ada", 1_000_u64);
    let parts: &[(&Handle, KeyRef<'_>, u64)] = &[(&handle, "bob".as_key(), 1)];
    let _: [Pending<Result<ratelimit_any::Decisions, CallError>>; 2] =
        [ratelimit_any::check_all(parts), ratelimit_any::consume_all(parts, Some(Duration::ZERO))];
    Ok(())
}

#[test]
fn a_view_gives_a_bucket_another_capacity_and_rate() -> Result<(), CallError> {
    let (slow, fast) = ("bucket 10 + 1/day", "bucket 1000 + 1/hour");
    let limiter: Limiter = slow.parse()?;
    assert_eq!(limiter.charge_at("ada", 0, 10)?.remaining, 0);
    assert_eq!(limiter.with_limits(fast)?.charge_at("ada", 5 * 3_600_000, 1)?.remaining, 994);
    let handle = Options::new().open_str(slow).unwrap();
    assert_eq!(handle.charge("ada", 10).wait()?.remaining, 0);
    assert_eq!(handle.with_limits(fast)?.charge("ada", 1).wait()?.remaining, 989);
    Ok(())
}
