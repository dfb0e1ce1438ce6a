//! Saved limiters: what is restored, and which bytes are refused. The files in `tests/data/saved` must never change.

use crate::subject::Core;
use ratelimit_core::{Config, Key, Limiter, ManualClock, Policy, Records, RestoreError};
use ratelimit_testkit::{Limiter as _, Step, Subject, Way, World, drive_world};
use serde_json::Value;

fn limiter(text: &str, max_identities: u64) -> Limiter {
    let policies = Policy::parse_stack(text).expect("the text is a limit");
    let clock = ManualClock::new(1_000_000).expect("in range");
    Limiter::from_config(Config::with_clock(policies, clock).max_identities(max_identities)).expect("in range")
}

/// Saves one limiter and restores it in another; returns that one.
fn moved(from: &Limiter, text: &str, now_ms: u64) -> Limiter {
    let to = limiter(text, 1_000);
    to.restore_at(&from.save(), now_ms).expect("the bytes are right");
    to
}

fn keys() -> Vec<Vec<u8>> {
    [0, 1, 7, 8, 9, 16, 17, 40, 41, 64, 65, 1000].map(|length| (1..=255).cycle().take(length).collect()).into()
}

#[test]
fn a_restored_limiter_decides_like_the_saved_one() {
    for text in [
        "5/minute",
        "bucket 5 + 7/minute",
        "sliding 5/minute",
        "5/minute; bucket 9 + 1/s",
        "sliding 5/minute; 9/hour",
        "5/minute; sliding 6/hour; bucket 7 + 1/s; sliding 4/day",
    ] {
        let saved = limiter(text, 1_000);
        for (number, key) in (0..).zip(keys()) {
            for call in 0..3 + number % 3 {
                let _ = saved.check_at(&key, 1_000_000 + 100 * number + 7 * call, 1).expect("in range");
            }
        }
        let _ = saved.check_at(Key::parts(&["ada", "login"]), 1_000_001, 2).expect("in range");
        let restored = moved(&saved, text, 1_002_000);
        assert_eq!(restored.len(), saved.len(), "{text}");
        for now_ms in [1_002_000, 1_030_000, 1_060_050, 1_061_000, 4_600_000] {
            for key in keys() {
                let decision = restored.check_at(&key, now_ms, 1);
                assert_eq!(decision, saved.check_at(&key, now_ms, 1), "{text} at {now_ms}, {} bytes", key.len());
            }
            let key = Key::parts(&["ada", "login"]);
            assert_eq!(restored.check_at(&key, now_ms, 2), saved.check_at(&key, now_ms, 2), "{text} at {now_ms}");
        }
    }
}

#[test]
fn keys_that_have_their_full_limit_again_are_left_out() {
    let saved = limiter("1/minute", 10);
    assert!(saved.allow("ada"));
    let bytes = saved.save();
    let restored = limiter("1/minute", 10);
    assert_eq!(restored.restore_at(&bytes, 1_019_999).map(|restored| restored.keys), Ok(1));
    assert_eq!(restored.restore_at(&bytes, 1_020_000).map(|restored| restored.keys), Ok(0));
    assert!(restored.is_empty(), "restore forgets the keys that were there");
}

#[test]
fn a_changed_policy_starts_afresh_and_the_others_keep_their_counts() {
    let saved = limiter("5/minute; 100/day", 10);
    let _ = saved.check_cost("ada", 5).expect("in range");
    let restored = limiter("100/day; 9/minute", 10);
    let report = restored.restore(&saved.save()).expect("the bytes are right");
    assert_eq!((report.keys, report.changed_policies), (1, 1));
    assert_eq!(restored.remaining("ada"), 9);
    assert_eq!(restored.check_cost("ada", 9).map(|decision| decision.remaining), Ok(0));
    assert_eq!(restored.remaining_at("ada", 1_060_000), Ok(9), "of 100 a day 86 are left");
}

#[test]
fn a_time_in_the_future_becomes_the_current_time() {
    for (text, wait_ms) in [("sliding 1/minute", 60_000), ("bucket 1 + 1/minute", 60_000), ("1/minute", 20_000)] {
        let saved = limiter(text, 10);
        let _ = saved.check_at("ada", 9_000_000_000, 1).expect("in range");
        let restored = moved(&saved, text, 1_000_000);
        let retry = |now_ms| restored.peek_at("ada", now_ms, 1).expect("in range").retry_after_ms;
        assert_eq!(retry(1_000_000), Some(wait_ms), "{text}");
    }
}

#[test]
fn more_keys_than_the_limiter_can_store_are_an_error_that_changes_nothing() {
    let saved = limiter("5/minute", 10);
    (0..3_u8).for_each(|key| assert!(saved.allow([key])));
    let small = limiter("5/minute", 2);
    assert!(small.allow("bob"));
    let error = small.restore(&saved.save()).expect_err("there are too many keys");
    assert_eq!(error, RestoreError::TooManyKeys { keys: 3, max_identities: 2 });
    assert_eq!((error.code(), error.name()), (11, "too_many_keys"));
    assert_eq!(error.to_string(), "the saved limiter has 3 keys, but max_identities is 2: set it to at least as many");
    assert_eq!(small.remaining("bob"), 4);
}

/// Every byte that is changed or missing.
#[test]
fn damaged_bytes_are_refused_and_change_nothing() {
    let saved = limiter("sliding 5/minute; bucket 9 + 1/s", 10);
    assert!(saved.allow("ada") && saved.allow([7; 99]));
    let bytes = saved.save();
    let other = limiter("sliding 5/minute; bucket 9 + 1/s", 10);
    assert!(other.allow("bob"));
    for at in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[at] ^= 0x10;
        assert_eq!(other.restore(&changed), Err(RestoreError::Damaged), "byte {at} changed");
        assert_eq!(other.restore(&bytes[..at]), Err(RestoreError::Damaged), "only {at} bytes");
    }
    assert_eq!((other.len(), other.remaining("bob")), (1, 4));
}

/// Bytes that the first version wrote. Every later version must read them.
#[test]
fn a_limiter_saved_by_version_1_is_restored() {
    let bytes = std::fs::read("../tests/data/saved/version-1.bin").expect("the file is there");
    let limiter = limiter("5/minute; bucket 9 + 1/s; sliding 20/hour", 10);
    let restored = limiter.restore_at(&bytes, 1_001_000).expect("version 1 is supported");
    assert_eq!((restored.keys, restored.changed_policies), (4, 0));
    let remaining = |key: &[u8]| limiter.remaining_at(key, 1_001_000);
    assert_eq!([remaining(b"ada"), remaining(&[0xff; 64]), remaining(&[7; 65])], [Ok(2), Ok(4), Ok(0)]);
    assert_eq!(limiter.remaining_at(Key::parts(&["ada", "login"]), 1_001_000), Ok(1));
    let decision = limiter.peek_at("ada", 1_001_000, 3).expect("in range");
    assert_eq!((decision.retry_after_ms, decision.policy), (Some(19_000), 0));
}

#[test]
fn the_frozen_vectors_of_version_1_hold() {
    let file: Value = serde_json::from_str(include_str!("../../../tests/data/saved/version-1-vectors.json")).unwrap();
    let cases = file["cases"].as_array().unwrap();
    assert_eq!(cases.len(), 50);
    for case in cases {
        let mut world: World = serde_json::from_value(case.clone()).unwrap();
        let mut now_ms = 0;
        for (step, written) in world.steps.iter_mut().zip(case["steps"].as_array().unwrap()) {
            now_ms = written["now_ms"].as_u64().unwrap_or(now_ms);
            // A frozen snapshot must restore to the state that the steps before it leave.
            if let Step::Save { expect } = step {
                let restored = Core.make(&world.policies, None).unwrap();
                restored.restore(expect, now_ms).unwrap();
                *expect = restored.save();
            }
        }
        assert_eq!(drive_world(&Core, &world, Way::Check), Ok(()), "{}", world.name);
    }
}

#[test]
fn a_limiter_saved_by_version_2_is_restored_with_its_debts_and_blocks() {
    let bytes = std::fs::read("../tests/data/saved/version-2.bin").expect("the file is there");
    let limiter = limiter("5/minute; bucket 9 + 1/s; sliding 20/hour", 10);
    limiter.restore_at(&bytes, 1_001_000).expect("version 2 is supported");
    let peek = |key| limiter.peek_at(key, 1_001_000, 1).map(|it| (it.blocked, it.remaining, it.retry_after_ms));
    assert_eq!(peek("ada"), Ok((false, 1, Some(0))));
    assert_eq!(peek("debt"), Ok((false, 0, Some(3_599_500))));
    assert_eq!(peek("blocked"), Ok((true, 0, Some(9_500))));
    let used = |key| limiter.usage_at(key, 1_001_000).unwrap().iter().map(|it| it.used).collect::<Vec<_>>();
    assert_eq!(["ada", "debt"].map(used), [[3, 2, 3], [33, 32, 33]]);
    assert_eq!(["debt", "blocked"].map(|key| (limiter.reset(key), limiter.save()[0])), [(true, 3), (true, 3)]);
}

#[test]
fn records_of_both_versions_are_read_and_version_2_is_written() {
    let policies = Policy::parse_stack("5/minute; bucket 9 + 1/s; sliding 20/hour").expect("the text is a limit");
    let records = Records::new(&policies).expect("in range");
    for (version, used, wait_ms) in [(1, [3, 2, 3], 0), (2, [3, 0, 3], 9_500)] {
        let mut record = std::fs::read(format!("../tests/data/saved/record-{version}.bin")).expect("the file is there");
        let usage = records.usage(&record, 1_001_000).expect("the record is whole");
        assert_eq!(usage.iter().map(|it| it.used).collect::<Vec<_>>(), used);
        assert_eq!(records.decide(&mut record, 1_001_000, 1, false).map(|it| it.retry_after_ms), Ok(Some(wait_ms)));
        assert_eq!(records.decide(&mut record, 1_010_500, 1, true).map(|it| it.remaining), Ok(1));
        assert_eq!(record[0], 2);
    }
}

#[test]
fn a_limiter_saved_by_version_3_is_restored_with_its_calendars_and_steps() {
    let bytes = std::fs::read("../tests/data/saved/version-3.bin").expect("the file is there");
    let limiter = limiter("5/month from day 15 in UTC+05:30; sliding 20/hour by minute", 10);
    limiter.restore_at(&bytes, 1_001_000).expect("version 3 is supported");
    let usage = limiter.usage_at("ada", 1_001_000).expect("in range");
    let usage: Vec<_> = usage.iter().map(|it| (it.used, it.reset_after_ms)).collect();
    // The month ends on 14 January at 18:30 UTC. The grant is logged at 960,000 and counts for 61 minutes.
    assert_eq!(usage, [(3, 1_189_800_000 - 1_001_000), (3, 4_620_000 - 1_001_000)]);
    assert_eq!(limiter.save(), bytes);
}
