//! Long logs of sliding windows.

use crate::common::{Calls, file, open};
use crate::policies;
use ratelimit_core::driver::Operation;
use ratelimit_core::{AsKey, Records};
use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

const STEPS: &str = "sliding 900/40s by second; 100000/day in UTC+04:00";

#[test]
fn a_log_in_a_tree_decides_like_one_in_a_record() {
    let four = "sliding 900/2s; bucket 500 + 400/s; sliding 60/100ms; sliding 300/700ms";
    for (limit, key) in [("sliding 40/100ms", "ada"), ("sliding 500/s", "ada"), (four, &"x".repeat(64)), (STEPS, "ada")]
    {
        let folder = tempfile::tempdir().unwrap();
        let limiter = open(folder.path(), limit, 10);
        let (records, mut record) = (Records::new(&policies(limit)).unwrap(), Vec::new());
        let (mut now_ms, mut taken) = (1 << 40, Vec::new());
        for step in 0..4_000 {
            let below = |bound: u64| BuildHasherDefault::<DefaultHasher>::new().hash_one((limit, step, bound)) % bound;
            now_ms += if below(600) == 0 { below(2_500) } else { below(4) } * if limit == STEPS { 100 } else { 1 };
            // For some steps all calls are refunds, so that logs also shrink from their end.
            let is_shrinking = step % 500 < 30;
            if (is_shrinking || below(7) == 0) && !taken.is_empty() {
                let age = if is_shrinking { 0 } else { usize::try_from(below(200)).unwrap() % taken.len() };
                let decision = taken.remove(taken.len() - 1 - age);
                let expected = records.refund(&mut record, &decision, now_ms).unwrap();
                assert_eq!(limiter.refund_at(key, &decision, now_ms), Ok(expected), "{limit}, step {step}");
                continue;
            }
            let cost = 1 + if below(50) == 0 { below(40) } else { below(2) };
            // For others all are charges and blocks, so that logs outgrow their limit.
            if step % 1_000 >= 900 {
                let operation = match (below(20), taken.pop()) {
                    (0, _) => Operation::block(key.as_key(), cost, None),
                    (1..4, Some(decision)) => Operation::settle(key.as_key(), &decision, below(3), None),
                    _ => Operation::charge(key.as_key(), cost, None),
                };
                let operation = operation.unwrap();
                let reply = limiter.start(operation, Some(now_ms)).wait().unwrap();
                assert_eq!(Ok(reply), records.apply(&mut record, operation, now_ms), "{limit}, step {step}");
                continue;
            }
            let expected = records.decide(&mut record, now_ms, cost, true).unwrap();
            assert_eq!(limiter.check_at(key, now_ms, cost), Ok(expected), "{limit}, step {step}");
            taken.extend(expected.is_allowed().then_some(expected));
            let usage = limiter.start_usage(key.as_key(), Some(now_ms)).wait();
            assert_eq!(usage.ok(), records.usage(&record, now_ms).ok(), "{limit}, step {step}");
        }
        assert!(limiter.reset(key).wait().unwrap());
        let bytes = fs::read(file(folder.path())).unwrap();
        assert!(bytes[4_096..].chunks(128).all(|slot| slot[28] == 0), "{limit}: a slot was lost");
    }
}

#[test]
fn a_moving_window_takes_no_more_room() {
    let folder = tempfile::tempdir().unwrap();
    let limiter = open(folder.path(), "sliding 3000/3s", 10);
    for now_ms in 0..40_000 {
        assert_eq!(u64::from(limiter.check_at("ada", now_ms, 1).unwrap().remaining), 2_999_u64.saturating_sub(now_ms));
    }
    assert!(fs::metadata(file(folder.path())).unwrap().len() <= 16_384 + 3_000 * 20);
}

#[test]
fn times_in_the_future_are_clamped_by_the_next_check() {
    let folder = tempfile::tempdir().unwrap();
    let limiter = open(folder.path(), "sliding 100/hour", 10);
    let tomorrow_ms = limiter.now_ms() + 86_400_000;
    assert!((0..100).all(|step| limiter.check_at("ada", tomorrow_ms + step, 1).unwrap().is_allowed()));
    let block = Operation::Block { key: "bob".as_key(), for_ms: 1_000 };
    limiter.start(block, Some(tomorrow_ms)).wait().unwrap();
    let bob = limiter.check("bob").wait();
    assert_eq!((bob.blocked, bob.at_ms), (true, tomorrow_ms + 1_000), "a block stays");
    assert_eq!(limiter.check("ada").wait().retry_after_ms.map(|wait_ms| (wait_ms + 300_000) / 600_000), Some(6));
    assert_eq!(limiter.remaining_at("ada", limiter.now_ms() + 3_600_010), Ok(100));
}

#[test]
fn times_in_the_future_are_clamped_to_a_step() {
    const LIMIT: &str = "sliding 100/2d by minute";
    let folder = tempfile::tempdir().unwrap();
    let limiter = open(folder.path(), LIMIT, 10);
    let tomorrow_ms = limiter.now_ms() + 86_400_000;
    // Ada's log is in a tree, and Bob's in his record.
    assert!((0..100).all(|step| limiter.check_at("ada", tomorrow_ms + step * 60_000, 1).unwrap().is_allowed()));
    assert!(limiter.check_at("bob", tomorrow_ms, 100).unwrap().is_allowed());
    for key in ["ada", "bob"] {
        let denial = limiter.check(key).wait();
        let retry_at_ms = denial.at_ms + denial.retry_after_ms.unwrap();
        assert!(retry_at_ms.is_multiple_of(60_000) && retry_at_ms < tomorrow_ms + 2 * 86_400_000, "{key}: {denial:?}");
    }
}
