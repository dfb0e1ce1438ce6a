//! What a check and the opening of a file cost. Times are those of the processor, so a busy machine does not matter.

use crate::common::{BUCKET, Calls, open};
use crate::meter::{Meter, allocations};
use ratelimit_core::{Decision, Kind};
use rustix::time::{ClockId, clock_gettime};
use std::time::Duration;

#[global_allocator]
static METER: Meter = Meter;

/// Returns the least time of several runs.
fn least_time(mut run: impl FnMut()) -> Duration {
    let now = || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap();
    let time = |_| {
        let began = now();
        run();
        now() - began
    };
    (0..15).map(time).min().unwrap()
}

#[test]
fn a_check_does_not_allocate() {
    let keys: Vec<_> = (0..500).map(|key| format!("{key:060}")).collect();
    for limit in ["50/s", BUCKET, "sliding 200/s", "sliding 12/20ms; sliding 99/200ms; sliding 300/s; sliding 900/h"] {
        let folder = tempfile::tempdir().unwrap();
        let limiter = open(folder.path(), limit, 400);
        // Keys come and go, the file and the logs grow, and calls are denied and saturated.
        let mut has_warned = false;
        for (now_ms, key) in (0..2_500).zip(keys.iter().cycle()).flat_map(|(ms, key)| [(ms, "ada"), (ms, key)]) {
            let mut decision = Decision::default();
            let count = allocations(|| decision = limiter.check_at(key, now_ms, 1).unwrap());
            let warns = decision.kind == Kind::Saturated && !std::mem::replace(&mut has_warned, true);
            assert!(!decision.degraded && (count == 0 || warns), "{limit}");
        }
    }
}

#[test]
fn a_long_log_makes_a_check_no_slower() {
    let [short, long] = [10, 20_000].map(|grants| {
        let folder = tempfile::tempdir().unwrap();
        let limiter = open(folder.path(), &format!("sliding {grants}/{grants}ms"), 10);
        let allows = |now_ms| limiter.check_at("ada", now_ms, 1).unwrap().is_allowed();
        let mut times = 0..;
        assert!(times.by_ref().take(grants).all(allows));
        least_time(|| assert!(times.by_ref().take(200).all(|now_ms| allows(now_ms) && !allows(now_ms))))
    });
    assert!(long <= 3 * short, "{long:?} against {short:?}");
}

#[test]
fn many_keys_make_the_opening_no_slower() {
    let [few, many] = [10, 20_000].map(|keys| {
        let folder = tempfile::tempdir().unwrap();
        let limiter = open(folder.path(), BUCKET, 100_000);
        assert!((0..keys).all(|key| limiter.allow(key.to_string())));
        drop(limiter);
        least_time(|| assert_eq!(open(folder.path(), BUCKET, 100_000).remaining("7").wait().unwrap(), 9_999))
    });
    assert!(many <= 10 * few, "{many:?} against {few:?}");
}
