//! By how much a process grows for each key. Tables grow in steps, so it is averaged over several numbers of keys.

use crate::Outcome;
use crate::keys::key;
use crate::limits::{fixed, limiter};
use crate::process::Process;
use crate::rounds::report;
use governor::{Quota, RateLimiter};
use std::num::NonZeroU32;
use std::process::Command;
use std::{env, fs};

const FILLS: [u32; 9] = [500_000, 600_000, 700_000, 850_000, 1_000_000, 1_200_000, 1_400_000, 1_700_000, 2_000_000];

pub(crate) fn run() -> Outcome {
    let program = env::current_exe()?;
    let grown = |side| -> Outcome<f64> { Ok(Process::start(Command::new(&program).args(["fill", side]))?.1.parse()?) };
    report("Rust, memory per key", "governor", "B", grown("ours")?, Some(grown("governor")?));
    Ok(())
}

/// Prints the bytes per key. Here governor owns its keys, as it must in a service.
#[expect(clippy::print_stdout, reason = "the first process reads it")]
pub(crate) fn fill(side: &str) -> Outcome {
    let before = resident()?;
    let (ours, theirs) = (limiter(fixed(), 2_000_000)?, RateLimiter::keyed(Quota::per_hour(NonZeroU32::MIN)));
    let (mut done, mut bytes) = (0, 0.0);
    for count in FILLS {
        for key in (done..count).map(key) {
            // At a fixed time, so that no window ends.
            assert!(if side == "ours" {
                ours.check_at(&key, 0, 1)?.is_allowed()
            } else {
                theirs.check_key(&key).is_ok()
            });
        }
        done = count;
        bytes += (resident()? - before) / f64::from(count);
    }
    println!("{}", bytes / f64::from(u32::try_from(FILLS.len())?));
    Ok(())
}

fn resident() -> Outcome<f64> {
    let status = fs::read_to_string("/proc/self/status")?;
    let size = status.split_whitespace().skip_while(|word| *word != "VmRSS:").nth(1).ok_or("no VmRSS in the status")?;
    Ok(size.parse::<f64>()? * 1024.0)
}
