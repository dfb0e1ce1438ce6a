//! By how much a process grows for each key. Tables grow in steps, so it is averaged over several numbers of keys.

use crate::Outcome;
use crate::keys::{Keys, key};
use crate::limits::{MINUTE, fixed, limiter};
use crate::process::Process;
use crate::rounds::report;
use governor::{Quota, RateLimiter};
use ratelimit_core::Policy;
use std::num::NonZeroU32;
use std::process::Command;
use std::{env, fs};

const FILLS: [u32; 9] = [500_000, 600_000, 700_000, 850_000, 1_000_000, 1_200_000, 1_400_000, 1_700_000, 2_000_000];

pub(crate) fn run() -> Outcome {
    let program = env::current_exe()?;
    let grown = |arguments: [&str; 2]| -> Outcome<f64> {
        Ok(Process::start(Command::new(&program).args(arguments))?.1.parse()?)
    };
    report("Rust, memory per key", "governor", "B", grown(["fill", "ours"])?, Some(grown(["fill", "governor"])?));
    report("Rust, memory per key, sliding window, 1 grant", "", "B", grown(["fill", "sliding"])?, None);
    report("Rust, memory per key, sliding window, 100 grants", "", "B", grown(["fill-logs", "100"])?, None);
    Ok(())
}

/// Prints the bytes per key. Here governor owns its keys, as it must in a service.
#[expect(clippy::print_stdout, reason = "the first process reads it")]
pub(crate) fn fill(side: &str) -> Outcome {
    let before = resident()?;
    let policy = if side == "sliding" { sliding() } else { fixed() };
    let (ours, theirs) = (limiter(policy, 2_000_000)?, RateLimiter::keyed(Quota::per_hour(NonZeroU32::MIN)));
    let (mut done, mut bytes) = (0, 0.0);
    for count in FILLS {
        for key in (done..count).map(key) {
            // At a fixed time, so that no window ends.
            assert!(if side == "governor" {
                theirs.check_key(&key).is_ok()
            } else {
                ours.check_at(&key, 0, 1)?.is_allowed()
            });
        }
        done = count;
        bytes += (resident()? - before) / f64::from(count);
    }
    println!("{}", bytes / f64::from(u32::try_from(FILLS.len())?));
    Ok(())
}

/// Prints the bytes per key of logs that have grown side by side, by one grant in each millisecond.
#[expect(clippy::print_stdout, reason = "the first process reads it")]
pub(crate) fn fill_logs(grants: u64) -> Outcome {
    const KEYS: u32 = 100_000;
    let keys = Keys::new(KEYS);
    let before = resident()?;
    let limiter = limiter(sliding(), KEYS)?;
    for now_ms in 0..grants {
        keys.each(|key| assert!(limiter.check_at(key, now_ms, 1).is_ok_and(|decision| decision.is_allowed())));
    }
    println!("{}", (resident()? - before) / f64::from(KEYS));
    Ok(())
}

fn sliding() -> Policy {
    Policy::sliding_window(100, MINUTE)
}

fn resident() -> Outcome<f64> {
    let status = fs::read_to_string("/proc/self/status")?;
    let size = status.split_whitespace().skip_while(|word| *word != "VmRSS:").nth(1).ok_or("no VmRSS in the status")?;
    Ok(size.parse::<f64>()? * 1024.0)
}
