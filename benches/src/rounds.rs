//! Lets the sides of a comparison take turns, and prints each round as `benches/page.py` reads it.

use std::env;
use std::time::Instant;

pub(crate) fn rounds() -> usize {
    env::var("ROUNDS").map_or(9, |rounds| rounds.parse().expect("ROUNDS must be a number"))
}

pub(crate) fn is_wanted(what: &str, beside: &str) -> bool {
    let rows = env::var("ROWS").unwrap_or_default();
    rows.is_empty() || rows.lines().any(|row| row.split_once('\t') == Some((what, beside)))
}

/// Prints our figure, and theirs if there is one.
#[expect(clippy::print_stdout, reason = "it is the result")]
pub(crate) fn report(what: &str, beside: &str, unit: &str, ours: f64, theirs: Option<f64>) {
    println!("{what}\t{beside}\t{unit}\t{ours}\t{}", theirs.map(|value| value.to_string()).unwrap_or_default());
}

/// Returns the seconds per call of each side in each round, after a round that is not counted. A side makes `calls`
/// in one turn. Short turns spread other load over all sides.
pub(crate) fn alternate<const N: usize>(turns: u32, calls: u32, sides: [&dyn Fn(); N]) -> Vec<[f64; N]> {
    let round = || {
        let mut seconds = [0.0; N];
        for turn in 0..turns as usize {
            for side in (turn..turn + N).map(|side| side % N) {
                let start = Instant::now();
                sides[side]();
                seconds[side] += start.elapsed().as_secs_f64() / f64::from(turns * calls);
            }
        }
        seconds
    };
    round();
    (0..rounds()).map(|_| round()).collect()
}
