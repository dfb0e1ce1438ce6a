//! The rate of a token bucket: the fraction in effect, its storage key, and the warnings for a small bucket.

use crate::subject::failure;
use ratelimit_core::driver::{hex, identity, small_bucket_warning};
use ratelimit_core::{Config, Error, Field, Limiter, ManualClock, Policy};
use ratelimit_testkit::buckets::{self, Bucket, Expected};
use std::time::Duration;

#[test]
fn every_bucket_has_the_fraction_the_storage_key_and_the_warning_of_the_model() {
    let cases = buckets::cases().unwrap();
    assert!(cases.len() > 50, "only {} cases", cases.len());
    for Bucket { name, why, capacity, refill, period_ns, expect, .. } in cases {
        let policy = Policy::token_bucket(capacity, refill, Duration::from_nanos(period_ns));
        match expect {
            Expected::Created { canonical, storage_digest, warning, debt_warning } => {
                assert_eq!(policy.to_string(), canonical, "{name}: {why}");
                assert_eq!(canonical.parse().as_ref(), Ok(&policy), "{name}");
                let warning = warning.map(|warning| {
                    format!(
                        "the limit \"{canonical}\" allows only about {} permits a second, because time is counted in \
                         whole milliseconds; a capacity of {} would reach its rate",
                        warning.per_second, warning.capacity
                    )
                });
                let debt_warning = debt_warning.map(|permits| {
                    format!(
                        "the limit \"{canonical}\" can record only {permits} permits of debt, which affects only \
                         charge and settle; run `ratelimit explain` for a remedy"
                    )
                });
                assert_eq!(small_bucket_warning(&policy), warning.or(debt_warning), "{name}: {why}");
                assert_eq!(hex(&identity("api", &[policy])), storage_digest, "{name}");
            }
            Expected::Rejected { error } => {
                assert_eq!(policy.validate().map_err(|got| failure(&got)), Err(error), "{name}: {why}");
            }
        }
    }
}

#[test]
fn a_bucket_records_the_debt_that_its_warning_names() {
    let policy: Policy = "bucket 2500001/30d".parse().unwrap();
    assert!(small_bucket_warning(&policy).unwrap().contains("only 15273 permits of debt"));
    let limiter = Limiter::from_config(Config::with_clock([policy], ManualClock::new(0).unwrap())).unwrap();
    assert!(limiter.charge("ada", 2_500_001 + 100_000).unwrap().is_allowed());
    // The bound is no whole number of permits, and usage is rounded up.
    assert_eq!(limiter.usage("ada")[0].used, 2_500_001 + 15_273 + 1);
}

#[test]
fn a_constant_can_have_a_computed_period() {
    const THREE_A_SECOND: Policy = Policy::token_bucket(300, 1, Duration::from_nanos(1_000_000_000 / 3));
    let limiter = Limiter::from_config(Config::with_clock([THREE_A_SECOND], ManualClock::new(0).unwrap())).unwrap();
    assert!(limiter.check_at("ada", 0, 300).unwrap().is_allowed());
    assert_eq!([59_999, 60_000].map(|now_ms| limiter.remaining_at("ada", now_ms)), [Ok(179), Ok(180)]);
}

#[test]
fn the_error_for_a_large_limit_suggests_a_larger_unit() {
    let advice = "must be from 0 to 4294967295; count in a larger unit, such as kilobytes instead of bytes";
    for (text, message) in [
        ("5000000000/day", format!("limit is 5000000000, {advice} (at offset 0)")),
        ("bucket 4294967296/day", format!("capacity is 4294967296, {advice} (at offset 7)")),
    ] {
        assert_eq!(text.parse::<Policy>().unwrap_err().to_string(), message);
    }
    let cast = Policy::fixed_window((-1_i64).cast_unsigned(), Duration::from_secs(1));
    assert_eq!(cast.validate().unwrap_err().to_string(), "limit is 18446744073709551615, must be from 0 to 4294967295");
}

#[test]
fn a_view_that_does_not_fit_names_the_nearest_that_do() {
    const SLOWER: &str = "a bucket that refills at least as fast as the limiter's";
    const INEXACT: &str = "a bucket that gains a whole number of permits in the limiter's period";
    const SIZE: &str = "a bucket that is not too large or too fast for the limiter's period";
    for (own, view, rule, nearest) in [
        (
            "bucket 10 + 1/second",
            "bucket 10 + 90/minute",
            INEXACT,
            &["bucket 10 + 1/second", "bucket 10 + 2/second"][..],
        ),
        ("bucket 10 + 3600/hour", "bucket 5 + 30/minute", SLOWER, &["bucket 5 + 3600/hour"]),
        ("bucket 1 + 1/day", "bucket 52124996 + 1/second", SIZE, &["bucket 52124995 + 86400/day"]),
        ("bucket 1 + 1/day", "bucket 1 + 49711/second", SIZE, &["bucket 1 + 4294967295/day"]),
    ] {
        let config = Config::with_clock(Policy::parse_stack(own).unwrap(), ManualClock::default());
        let limiter = Limiter::from_config(config).unwrap();
        let error = limiter.with_limits(view).unwrap_err();
        let advice = nearest.join(" or ");
        assert_eq!(
            error.to_string(),
            format!("policies is {view:?}, must be {rule}; the nearest that fits is {advice}")
        );
        assert!(nearest.iter().all(|text| limiter.with_limits(text).is_ok()), "{nearest:?}");
    }
}

#[test]
fn a_policy_string_has_at_most_64_kb() {
    let padded = |bytes: usize| format!("5/s{}", " ".repeat(bytes - 3));
    assert!(Policy::parse_stack(&padded(65_536)).is_ok());
    let error = Policy::parse_stack(&padded(65_537)).unwrap_err();
    assert_eq!(error.to_string(), "policies: expected a string of at most 65536 bytes (at offset 65536)");
}

#[test]
fn a_message_shortens_a_long_value() {
    let digits = "9".repeat(60_000);
    for error in [
        Policy::parse_stack(&format!("{digits}/s")).unwrap_err(),
        Policy::parse_stack(&format!("5/{digits}s")).unwrap_err(),
        Error::malformed(Field::Names, "é".repeat(60_000), "short"),
        Error::malformed(Field::Names, format!("a\nnearest that fits is {digits}"), "short"),
        Error::not_an_integer(Field::Cost, &digits),
    ] {
        let message = error.to_string();
        assert!(message.len() < 400 && message.contains("..."), "{} bytes", message.len());
    }
}
