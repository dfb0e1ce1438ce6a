//! Views that give a token bucket another capacity and rate.

use ratelimit_any::Options;
use ratelimit_core::{Config, Limiter, Policy, Records};

const SLOW: &str = "bucket 10 + 1/day";
const FAST: &str = "bucket 1000 + 1/hour";
const HOUR_MS: u64 = 3_600_000;

fn policies(text: &str) -> Vec<Policy> {
    Policy::parse_stack(text).unwrap()
}

#[test]
fn in_a_limiter() {
    let slow = Limiter::from_config(Config::stack(policies(SLOW))).unwrap();
    let fast = slow.with_limits(FAST).unwrap();
    assert_eq!(slow.charge_at("ada", 0, 10).unwrap().remaining, 0);
    assert_eq!(fast.charge_at("ada", 5 * HOUR_MS, 1).unwrap().remaining, 994);
}

#[test]
fn in_records() {
    let slow = Records::new(&policies(SLOW)).unwrap();
    let fast = slow.with_policies(&policies(FAST)).unwrap();
    let mut record = Vec::new();
    assert_eq!(slow.charge(&mut record, 0, 10).unwrap().remaining, 0);
    assert_eq!(fast.charge(&mut record, 5 * HOUR_MS, 1).unwrap().remaining, 994);
}

#[test]
fn in_a_handle() {
    let slow = Options::new().open(&policies(SLOW)).unwrap();
    let fast = slow.with_limits(FAST).unwrap();
    assert_eq!(slow.charge("ada", 10).wait().unwrap().remaining, 0);
    assert_eq!(fast.charge("ada", 1).wait().unwrap().remaining, 989);
}
