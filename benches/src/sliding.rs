//! A check in a sliding window whose logs are in their steady state, and a denial for one hot key, beside a fixed window.

use crate::Outcome;
use crate::keys::{Keys, key};
use crate::rounds::{is_wanted, report, rounds};
use ratelimit_core::Limiter;
use std::hint::black_box;
use std::thread::sleep;
use std::time::{Duration, Instant};

const KEYS: u32 = 10_000;
/// How many grants each log holds.
const GRANTS: u32 = 50;
/// The time between two calls for one key: the window of 100 ms, divided by its grants.
const PASS: Duration = Duration::from_millis(2);

pub(crate) fn run() -> Outcome {
    compare("Rust, sliding window", ["sliding 5000/100ms", "4000000000/hour"], steady_seconds)?;
    compare("Rust, sliding window, denied key", ["sliding 50/hour", "50/year"], denied_seconds)
}

fn compare(what: &str, policies: [&str; 2], seconds_per_call: fn(&Limiter) -> f64) -> Outcome {
    const BESIDE: &str = "our fixed window";
    if !is_wanted(what, BESIDE) {
        return Ok(());
    }
    let (sliding, fixed) = (policies[0].parse()?, policies[1].parse()?);
    for _ in 0..rounds() {
        report(what, BESIDE, "s", seconds_per_call(&sliding), Some(seconds_per_call(&fixed)));
    }
    Ok(())
}

/// Fills the logs for one window, and measures the next one, in which grants keep expiring.
fn steady_seconds(limiter: &Limiter) -> f64 {
    let orders: Vec<_> = (0..8).map(|seed| Keys::shuffled_by(KEYS, seed)).collect();
    let mut measured = Duration::ZERO;
    for (pass, keys) in (0..2 * GRANTS).zip(orders.iter().cycle()) {
        let start = Instant::now();
        keys.each(|key| assert!(black_box(limiter.check(key)).is_allowed()));
        if pass >= GRANTS {
            measured += start.elapsed();
        }
        while start.elapsed() < PASS {}
    }
    measured.as_secs_f64() / f64::from(GRANTS * KEYS)
}

/// Uses up one key's limit in different milliseconds, and measures its denials.
fn denied_seconds(limiter: &Limiter) -> f64 {
    const CALLS: u32 = 1_000_000;
    let key = key(0);
    while limiter.check(&key).is_allowed() {
        sleep(PASS);
    }
    let start = Instant::now();
    for _ in 0..CALLS {
        assert!(!black_box(limiter.check(black_box(&key))).is_allowed());
    }
    start.elapsed().as_secs_f64() / f64::from(CALLS)
}
