//! Random worlds: the model and the crate make the same decisions in all of them.

use crate::subject::Core;
use ratelimit_testkit::{Way, Worlds, drive_world, sample, seed};

/// Without std the decisions are the same code under another lock, which fewer worlds show.
const WORLDS: u32 = if cfg!(feature = "std") { 10_000 } else { 1_000 };

#[test]
fn random_worlds_come_out_as_the_model_says() {
    let (seed, count) = (seed(), sample(WORLDS) as usize);
    println!("RATELIMIT_SEED={seed}");
    let mut worlds = Worlds::stream(seed, count).unwrap();
    let mut ways = [0; Way::ALL.len()];
    let mut seen = 0;
    while let Some(world) = worlds.read().unwrap() {
        // Each world as checks, and in one other way in turn.
        let others: Vec<_> = Way::ALL[1..].iter().copied().filter(|way| way.fits(world.policies.len())).collect();
        for way in [Way::Check, others[seen % others.len()]] {
            ways[way as usize] += 1;
            if let Err(difference) = drive_world(&Core, &world, way) {
                panic!("RATELIMIT_SEED={seed} {} ({}): {}\n  {difference}", world.name, way.name(), world.why);
            }
        }
        seen += 1;
    }
    let summary = worlds.finish().unwrap();
    println!("{seen} worlds, {} steps: {:?}", summary.steps, summary.counts);
    for (way, worlds) in Way::ALL.iter().zip(ways) {
        println!("  {:<16} {worlds:>6} worlds", way.name());
        assert!(worlds > 0, "no world was run as {}", way.name());
    }
    assert_eq!((seen, summary.worlds), (count, count));
}
