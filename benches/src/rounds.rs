//! Lets two sides take turns, and prints each round as `benches/page.py` reads it.

use std::env;
use std::time::Instant;

pub(crate) fn rounds() -> usize {
    env::var("ROUNDS").map_or(9, |rounds| rounds.parse().expect("ROUNDS must be a number"))
}

#[expect(clippy::print_stdout, reason = "it is the result")]
pub(crate) fn report(what: &str, beside: &str, unit: &str, [ours, theirs]: [f64; 2]) {
    println!("{what}\t{beside}\t{unit}\t{ours:e}\t{theirs:e}");
}

/// Times two sides that each make so many `calls`, after a round that is not counted.
pub(crate) fn compare(what: &str, beside: &str, calls: u32, mut ours: impl FnMut(), mut theirs: impl FnMut()) {
    let sides: [&mut dyn FnMut(); 2] = [&mut ours, &mut theirs];
    for round in 0..=rounds() {
        let mut times = [0.0; 2];
        for side in [round % 2, 1 - round % 2] {
            let start = Instant::now();
            sides[side]();
            times[side] = start.elapsed().as_secs_f64() / f64::from(calls);
        }
        if round > 0 {
            report(what, beside, "s", times);
        }
    }
}
