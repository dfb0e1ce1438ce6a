//! By how much a process grows for each key. Tables grow in steps, so each round has another number of keys.

use crate::Outcome;
use crate::peers::{fixed, limiter};
use crate::process::Process;
use crate::rounds::{report, rounds};
use governor::{Quota, RateLimiter};
use std::num::NonZeroU32;
use std::process::Command;
use std::{env, fs};

const FILLS: [u32; 9] = [500_000, 600_000, 700_000, 850_000, 1_000_000, 1_200_000, 1_400_000, 1_700_000, 2_000_000];

pub(crate) fn run() -> Outcome {
    let program = env::current_exe()?;
    for length in ["15", "40"] {
        let grown = |side| Process::start(Command::new(&program).args(["fill", side, length])).map(|(_, line)| line);
        for (ours, theirs) in grown("ours")?.split(' ').zip(grown("governor")?.split(' ')) {
            report(&format!("memory for a key of {length} bytes"), "governor", "B", [ours.parse()?, theirs.parse()?]);
        }
    }
    Ok(())
}

/// Prints the bytes for a key at each number of keys. Here governor owns its keys, as it must in a service.
#[expect(clippy::print_stdout, reason = "the first process reads it")]
pub(crate) fn fill(side: &str, length: usize) -> Outcome {
    let before = resident()?;
    let (ours, theirs) = (limiter(&[fixed()], 2_000_000)?, RateLimiter::keyed(Quota::per_hour(NonZeroU32::MIN)));
    let (mut done, mut bytes) = (0, Vec::new());
    for count in FILLS.into_iter().take(rounds()) {
        for key in (done..count).map(|number| format!("{number:0length$}")) {
            // At a fixed time, so that no window ends.
            assert!(if side == "ours" {
                ours.check_at(&key, 0, 1)?.is_allowed()
            } else {
                theirs.check_key(&key).is_ok()
            });
        }
        done = count;
        bytes.push(((resident()? - before) / f64::from(count)).to_string());
    }
    println!("{}", bytes.join(" "));
    Ok(())
}

fn resident() -> Outcome<f64> {
    let status = fs::read_to_string("/proc/self/status")?;
    let size = status.split_whitespace().skip_while(|word| *word != "VmRSS:").nth(1).ok_or("no VmRSS in the status")?;
    Ok(size.parse::<f64>()? * 1024.0)
}
