//! One thread: against governor, against our own fixed window, and in batches.

use crate::Outcome;
use crate::keys::Keys;
use crate::peers::{MANY, MINUTE, fixed, governor, limiter};
use crate::rounds::compare;
use ratelimit_core::{Clock, Config, Limiter, Period, Policy};
use std::hint::black_box;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Calls of a side in a round.
const CALLS: usize = 1_000_000;
/// Permits that a bucket and a sliding window of the comparison hold; calls are spread so that nobody meets them.
const LIMIT: u64 = 100;

pub(crate) fn run() -> Outcome {
    let thousand = Keys::new(1_000);
    let million = Keys::new(1_000_000);
    // Those of a thousand keys first: a million leave memory in pieces.
    against_governor("fixed window, 1,000 keys", &[fixed()], thousand, thousand)?;
    against_governor("token bucket, 10 permits a second", &[bucket(600)], thousand, thousand)?;
    against_governor("token bucket, more than 20 permits a second", &[bucket(MANY)], thousand, thousand)?;
    against_governor("two policies together", &[fixed(), fixed()], thousand, thousand)?;
    sliding_against_fixed(thousand)?;
    calendar_against_fixed("calendar month", Period::Month { from_day: 1 }, thousand)?;
    calendar_against_fixed("calendar month from day 31", Period::Month { from_day: 31 }, thousand)?;
    let (even, uneven) = (Keys::shuffled(1_000_000), Keys::zipf(1_000_000, CALLS)?);
    against_governor("fixed window, a million keys", &[fixed()], million, even)?;
    against_governor("a million keys, some much more often", &[fixed()], million, uneven)?;
    batches(million, even)
}

/// Checks each key, and the whole of it so many times.
fn check_each(limiter: &Limiter, keys: Keys, passes: usize) {
    for _ in 0..passes {
        keys.each(|key| assert!(black_box(limiter.check(black_box(key)).is_allowed())));
    }
}

/// Compares calls with `calls`; all of `keys` have rows, and governor has borrowed those.
fn against_governor(name: &str, policies: &[Policy], keys: Keys, calls: Keys) -> Outcome {
    let limiter = limiter(policies, keys.len())?;
    let peer = governor();
    keys.each(|key| assert!(limiter.allow(key) && peer.check_key(&key).is_ok()));
    let passes = CALLS / calls.len();
    let theirs = || {
        for _ in 0..passes {
            calls.each(|key| assert!(black_box(peer.check_key(black_box(&key)).is_ok())));
        }
    };
    let operations = u32::try_from(passes * calls.len())?;
    compare(name, "governor", operations, || check_each(&limiter, calls, passes), theirs);
    Ok(())
}

/// A bucket that nobody empties.
fn bucket(refill_per_minute: u64) -> Policy {
    Policy::token_bucket(MANY, refill_per_minute, MINUTE)
}

/// Compares sliding windows of a limit of 100, half full all the time: each pass is a fiftieth of a window later, so
/// what the next one takes has just come free. Both read the clock, which is moved on by as much.
fn sliding_against_fixed(keys: Keys) -> Outcome {
    let passes = CALLS / keys.len();
    let operations = u32::try_from(passes * keys.len())?;
    let at_a_pace = |policy| -> Result<_, ratelimit_core::Error> {
        let ahead = Arc::new(AtomicU64::new(0));
        let (system, moved) = (Clock::system(), Arc::clone(&ahead));
        let clock = Clock::from_fn(move || system.now_ms() + moved.load(Ordering::Relaxed));
        let limiter = Limiter::from_config(Config::new(policy).clock(clock))?;
        Ok(move || {
            for _ in 0..passes {
                ahead.fetch_add(60_000 / (LIMIT / 2), Ordering::Relaxed);
                check_each(&limiter, keys, 1);
            }
        })
    };
    let (sliding, plain) = (at_a_pace(Policy::sliding_window(LIMIT, MINUTE))?, at_a_pace(fixed())?);
    compare("sliding window", "our fixed window", operations, sliding, plain);
    Ok(())
}

fn calendar_against_fixed(name: &str, period: Period, keys: Keys) -> Outcome {
    let calendar = limiter(&[Policy::calendar_window(MANY, period, 0)?], keys.len())?;
    let (plain, passes) = (limiter(&[fixed()], keys.len())?, CALLS / keys.len());
    let operations = u32::try_from(passes * keys.len())?;
    let (ours, theirs) = (|| check_each(&calendar, keys, passes), || check_each(&plain, keys, passes));
    compare(name, "our fixed window", operations, ours, theirs);
    Ok(())
}

fn batches(keys: Keys, calls: Keys) -> Outcome {
    let limiter = limiter(&[fixed()], keys.len())?;
    keys.each(|key| assert!(limiter.allow(key)));
    let operations = u32::try_from(calls.len())?;
    let in_batches = || {
        let mut batch = Vec::with_capacity(64);
        for start in (0..calls.len()).step_by(64) {
            batch.clear();
            batch.extend((start..calls.len().min(start + 64)).map(|at| calls.get(at)));
            let decisions = limiter.check_many(black_box(&batch), 1);
            assert!(decisions.is_ok_and(|decisions| decisions.iter().all(|decision| decision.is_allowed())));
        }
    };
    compare("`check_many`, 64 of a million keys", "our single checks", operations, in_batches, || {
        check_each(&limiter, calls, 1)
    });
    Ok(())
}
