//! Runs a simulation for many seeds. `SIMULATIONS` is their number, a range, or `seed=` and one seed to trace.

use std::panic::{RefUnwindSafe, catch_unwind};

pub(super) fn traced_seed() -> Option<u64> {
    Some(std::env::var("SIMULATIONS").ok()?.strip_prefix("seed=")?.parse().expect("a seed is a number"))
}

/// Reports every failing seed, so that one failure cannot hide another.
pub(super) fn search(usual: u32, simulate: impl Fn(u64) + RefUnwindSafe) {
    if let Some(seed) = traced_seed() {
        return simulate(seed);
    }
    let asked = std::env::var("SIMULATIONS").unwrap_or_else(|_| ratelimit_testkit::sample(usual).to_string());
    let (first, end) = asked.split_once("..").unwrap_or(("0", &asked));
    let [first, end] = [first, end].map(|seed| seed.parse().expect("SIMULATIONS is like 500, 500..900 or seed=7"));
    let failed = (first..end).filter(|seed| catch_unwind(|| simulate(*seed)).is_err());
    let failed: Vec<u64> = failed.inspect(|seed| println!("that was seed {seed}")).collect();
    assert!(failed.is_empty(), "of the seeds {first}..{end} these failed: {failed:?}; SIMULATIONS=seed=N traces one");
}
