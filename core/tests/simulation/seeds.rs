//! Which seeds a simulation runs: its fixed ones, `SEEDS` new ones, or those from `RATELIMIT_SEED` on.

use crate::variable;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::UNIX_EPOCH;

/// A search goes on after a failure, so that one cause cannot hide another, but only up to this many.
const MAX_FAILURES: usize = 10;

/// Returns whether one seed is run again.
pub(crate) fn is_replay() -> bool {
    variable("RATELIMIT_SEED").is_some() && variable("SEEDS").is_none_or(|count| count == 1)
}

/// Returns whether each simulation runs its fixed seeds.
pub(crate) fn are_fixed() -> bool {
    variable("RATELIMIT_SEED").is_none() && variable("SEEDS").is_none()
}

/// Runs a simulation with each seed, and lists those with which it panics.
pub(crate) fn run(fixed: impl Iterator<Item: Into<u64>>, mut simulate: impl FnMut(u64)) {
    let seeds: Vec<u64> = if are_fixed() {
        fixed.map(Into::into).collect()
    } else {
        let first = variable("RATELIMIT_SEED").unwrap_or_else(new_seed);
        (first..first + variable("SEEDS").unwrap_or(1)).collect()
    };
    let fails = |seed: &u64| catch_unwind(AssertUnwindSafe(|| simulate(*seed))).is_err();
    let failed: Vec<_> = seeds.into_iter().filter(fails).take(MAX_FAILURES).collect();
    assert!(failed.is_empty(), "these seeds fail, and RATELIMIT_SEED replays one: {failed:?}");
}

/// A run takes longer than a microsecond, so a later search repeats no seed.
fn new_seed() -> u64 {
    UNIX_EPOCH.elapsed().unwrap().as_micros().try_into().unwrap()
}
