//! Runs a simulation for many seeds. `SIMULATIONS` is their number, or `seed=` and one seed to trace.

use std::panic::{RefUnwindSafe, catch_unwind};

pub(super) fn traced_seed() -> Option<u64> {
    Some(std::env::var("SIMULATIONS").ok()?.strip_prefix("seed=")?.parse().expect("a seed is a number"))
}

/// Reports every failing seed, so that one failure cannot hide another.
pub(super) fn search(usual: u32, simulate: impl Fn(u64) + RefUnwindSafe) {
    if let Some(seed) = traced_seed() {
        return simulate(seed);
    }
    let count = match std::env::var("SIMULATIONS") {
        Ok(count) => count.parse().expect("SIMULATIONS is a number, or seed= and a number"),
        Err(_) => ratelimit_testkit::sample(usual).into(),
    };
    let failed = (0..count).filter(|seed| catch_unwind(|| simulate(*seed)).is_err());
    let failed: Vec<u64> = failed.inspect(|seed| println!("that was seed {seed}")).collect();
    assert!(failed.is_empty(), "of {count} seeds these failed: {failed:?}; SIMULATIONS=seed=N traces one");
}
