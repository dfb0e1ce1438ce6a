//! Each translation in the guide decides seeded traffic as governor does. Both clocks are fake.

use governor::clock::{Clock, FakeRelativeClock};
use governor::middleware::StateInformationMiddleware;
use governor::{Quota, RateLimiter};
use ratelimit_any::{Key, Kind, ManualClock, Options, Policy};
use std::num::NonZeroU32;
use std::time::Duration;

const CALLS: u64 = 5_000;

fn count(number: u32) -> NonZeroU32 {
    NonZeroU32::new(number).unwrap()
}

fn every(period: Duration, burst: u32) -> Quota {
    Quota::with_period(period).unwrap().allow_burst(count(burst))
}

/// Returns the next number below `end` of a linear congruential generator.
fn below(state: &mut u64, end: u64) -> u64 {
    *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    (*state >> 24) % end
}

fn compare(quota: Quota, policy: Policy, seed: u64) {
    let (their_clock, our_clock) = (FakeRelativeClock::default(), ManualClock::default());
    let theirs = RateLimiter::hashmap_with_clock(quota, their_clock.clone());
    let theirs = theirs.with_middleware::<StateInformationMiddleware>();
    let ours = Options::new().clock(our_clock.clone()).open(std::slice::from_ref(&policy)).unwrap();
    let period_ms = u64::try_from(quota.replenish_interval().as_millis()).unwrap() + 1;
    let burst = u64::from(quota.burst_size().get());
    let (mut random, mut allowed) = (seed, 0);
    for call in 0..CALLS {
        let gap_ms = match below(&mut random, 100) {
            0 => below(&mut random, 2 * burst * period_ms),
            1..30 => below(&mut random, period_ms + 1),
            _ => 0,
        };
        their_clock.advance(Duration::from_millis(gap_ms));
        our_clock.advance(gap_ms).unwrap();
        let key = below(&mut random, 3);
        let cost = if below(&mut random, 5) == 0 { 1 + below(&mut random, burst + 1) } else { 1 };

        let expected = match theirs.check_key_n(&key, count(cost.try_into().unwrap())) {
            Ok(Ok(state)) => (Kind::Allowed, Some(u64::from(state.remaining_burst_capacity()))),
            Ok(Err(denial)) => {
                let wait_ms = denial.wait_time_from(their_clock.now()).as_nanos().div_ceil(1_000_000);
                (Kind::Denied, Some(wait_ms.try_into().unwrap()))
            }
            Err(_) => (Kind::ExceedsLimit, None),
        };
        let decision = ours.check_cost(Key::from(key), cost).wait().unwrap();
        let number = if decision.is_allowed() { Some(decision.remaining.into()) } else { decision.retry_after_ms };
        assert_eq!((decision.kind, number), expected, "{policy}, seed {seed}, call {call}");
        allowed += u64::from(decision.is_allowed());
    }
    assert!((CALLS / 20..CALLS * 19 / 20).contains(&allowed), "{policy} allowed {allowed}, which compares too little");
}

#[test]
fn policy_strings_decide_as_their_quotas_do() {
    for (quota, text) in [
        (Quota::per_second(count(10)), "bucket 10/second"),
        (Quota::per_minute(count(30)).allow_burst(count(5)), "bucket 5 + 30/minute"),
        (Quota::per_hour(count(1)), "bucket 1/hour"),
        (Quota::with_period(Duration::from_secs(4)).unwrap(), "bucket 1 + 1/4s"),
        (every(Duration::from_millis(500), 8), "bucket 8 + 2/second"),
        (every(Duration::from_millis(50), 20), "bucket 20 + 1/50ms"),
        (Quota::per_second(count(4_000)).allow_burst(count(8)), "bucket 8 + 4000/second"),
    ] {
        for seed in 0..4 {
            compare(quota, text.parse().unwrap(), seed);
        }
    }
}

/// Returns the policy in the guide's row for a configuration of actix-governor.
fn actix_policy(configuration: &str) -> Policy {
    let guide = include_str!("../../../../docs/guides/migrating-rust.md");
    let (_, section) = guide.split_once("## Coming from actix-governor").unwrap();
    let code = format!("`{configuration}`");
    let row = section.lines().find(|line| line.starts_with('|') && line.contains(&code)).unwrap();
    row.rsplit('`').nth(1).unwrap().parse().unwrap()
}

/// actix-governor is under the GPL, so it is not a dependency. These are the quotas that its version 0.10 builds.
#[test]
fn the_rows_for_actix_governor_decide_as_its_quotas_do() {
    for (configuration, quota) in [
        ("GovernorConfig::default()", every(Duration::from_millis(500), 8)),
        ("per_second(10)", every(Duration::from_secs(10), 8)),
        ("seconds_per_request(10)", every(Duration::from_secs(10), 8)),
        ("per_millisecond(50).burst_size(20)", every(Duration::from_millis(50), 20)),
        ("requests_per_second(10)", every(Duration::from_millis(100), 8)),
    ] {
        compare(quota, actix_policy(configuration), 0);
    }
}

#[test]
fn computed_periods_decide_as_their_quotas_do() {
    let mut random = 0;
    for seed in 0..20 {
        let period = Duration::from_millis(1 + below(&mut random, 100_000));
        let burst = 1 + below(&mut random, 30);
        compare(every(period, burst.try_into().unwrap()), Policy::token_bucket(burst, 1, period), seed);
    }
}
