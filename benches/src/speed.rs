//! A check in memory, beside governor as it comes, without a timestamp counter, tuned, and without a key. Also a
//! `Handle`'s check and a lease, beside a `Limiter`'s check.

use crate::Outcome;
use crate::keys::Keys;
use crate::limits::{MANY, MINUTE, fixed, limiter};
use crate::rounds::{alternate, is_wanted, report};
use governor::clock::{Clock, DefaultClock, MonotonicClock, QuantaUpkeepClock};
use governor::middleware::NoOpMiddleware;
use governor::state::keyed::DashMapStateStore;
use governor::{Quota, RateLimiter};
use ratelimit_any::Options;
use ratelimit_core::Policy;
use std::hash::{BuildHasher, RandomState};
use std::hint::black_box;
use std::num::NonZeroU32;
use std::time::Duration;
use std::{slice, thread};

/// Calls of a side in a round, and the fewest in a turn.
const CALLS: u32 = 2_000_000;
const CALLS_IN_TURN: u32 = 100_000;
/// A common tick of Linux's coarse clock, which our fixed window reads.
const TICK: Duration = Duration::from_millis(4);

#[derive(Clone, Copy)]
struct Load<'a> {
    policy: &'a Policy,
    keys: u32,
    threads: u32,
}

pub(crate) fn run() -> Outcome {
    let usual = Load { policy: &fixed(), keys: 1_000, threads: 1 };
    let bucket = Load { policy: &Policy::token_bucket(MANY, MANY, MINUTE), ..usual };
    let as_it_comes = || governor(DefaultClock::default(), RandomState::new());
    // The default clock reads the operating system's too, unless the CPU advertises an invariant timestamp counter.
    let without_counter = governor(MonotonicClock, RandomState::new());
    let coarse = QuantaUpkeepClock::from_interval(TICK)?;
    let tuned = || governor(coarse.clone(), foldhash::fast::RandomState::default());

    compare("Rust, token bucket", "governor", bucket, as_it_comes())?;
    compare("Rust", "governor", usual, as_it_comes())?;
    compare("Rust", "governor without TSC", usual, without_counter)?;
    compare("Rust", "governor, tuned", usual, tuned())?;
    compare("Rust, two threads, one key", "governor, tuned", Load { keys: 1, threads: 2, ..usual }, tuned())?;
    compare("Rust, token bucket, one key", "governor without a key", Load { keys: 1, ..bucket }, keyless_governor())?;
    compare_handle(usual)?;
    compare_leases(usual)?;
    // This is last, because a million keys leave memory in pieces.
    compare("Rust, a million keys", "governor, tuned", Load { keys: 1_000_000, ..usual }, tuned())
}

/// Returns governor's check for a limit that is not reached. It borrows its keys.
fn governor<C, S>(clock: C, hasher: S) -> impl Fn(&'static str) -> bool + Sync
where
    C: Clock + Sync,
    S: BuildHasher + Clone + Send + Sync,
{
    let (quota, state) = (Quota::per_second(NonZeroU32::MAX), DashMapStateStore::with_hasher(hasher));
    let limiter = RateLimiter::<_, _, _, NoOpMiddleware<C::Instant>>::new(quota, state, clock);
    move |key| limiter.check_key(&key).is_ok()
}

/// Returns the check of governor's direct limiter: one atomic, with no hash or table. Ours always needs a key.
fn keyless_governor() -> impl Fn(&'static str) -> bool + Sync {
    let limiter = RateLimiter::direct(Quota::per_second(NonZeroU32::MAX));
    move |_| limiter.check().is_ok()
}

fn compare(what: &str, beside: &str, load: Load, theirs: impl Fn(&'static str) -> bool + Sync) -> Outcome {
    let limiter = limiter(load.policy.clone(), load.keys)?;
    measure(what, beside, load, |key| limiter.check(key).is_allowed(), theirs);
    Ok(())
}

fn compare_handle(load: Load) -> Outcome {
    let handle = Options::new().name("api").address("memory://").open(slice::from_ref(load.policy))?;
    let limiter = limiter(load.policy.clone(), load.keys)?;
    let check = |key| handle.check(key).wait().is_allowed();
    measure("Rust, `Handle` on `memory://`", "our `Limiter`", load, check, |key| limiter.check(key).is_allowed());
    Ok(())
}

fn compare_leases(load: Load) -> Outcome {
    let (jobs, limiter) = (Options::new().open_concurrency(5, None)?, limiter(load.policy.clone(), load.keys)?);
    let acquire_and_release = |key| jobs.try_acquire(key).wait().is_ok();
    measure("Rust, acquire and release", "our check", load, acquire_and_release, |key| limiter.check(key).is_allowed());
    Ok(())
}

fn measure(
    what: &str,
    beside: &str,
    load: Load,
    ours: impl Fn(&'static str) -> bool + Sync,
    theirs: impl Fn(&'static str) -> bool + Sync,
) {
    if !is_wanted(what, beside) {
        return;
    }
    Keys::new(load.keys).each(|key| assert!(ours(key) && theirs(key)));
    let (keys, passes) = (Keys::shuffled(load.keys), CALLS_IN_TURN.div_ceil(load.keys));
    let calls = load.threads * passes * load.keys;
    let sides: [&dyn Fn(); 2] =
        [&|| turn(load.threads, passes, keys, &ours), &|| turn(load.threads, passes, keys, &theirs)];
    for [ours, theirs] in alternate(CALLS / calls, calls, sides) {
        report(what, beside, "s", ours, Some(theirs));
    }
}

fn turn(threads: u32, passes: u32, keys: Keys, check: impl Fn(&'static str) -> bool + Sync) {
    let run = || (0..passes).for_each(|_| keys.each(|key| assert!(black_box(check(black_box(key))))));
    thread::scope(|scope| {
        for _ in 1..threads {
            scope.spawn(run);
        }
        run();
    });
}
