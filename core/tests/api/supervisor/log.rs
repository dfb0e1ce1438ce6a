//! Which warnings reach the default log.

use ratelimit_core::driver::{LogThrottle, small_bucket_warning};

const DOWN: &str = "cannot be used, so calls are allowed: connection refused";

/// Returns how many of 100 limits get this warning into the log.
fn logged(log: &mut LogThrottle, store: &str, state: &str, now_ms: u64) -> usize {
    let name = |number| format!("a\\\" ({number} at {now_ms})\\");
    let warning = |number| format!("the store of the limit {:?} ({store}) {state}", name(number));
    (0..100).filter_map(|number| log.admit(&warning(number), now_ms)).count()
}

#[test]
fn failed_checks_are_logged_once_a_second_for_each_store_effect_and_cause() {
    let log = &mut LogThrottle::default();
    for (now_ms, expected) in [(0, 1), (999, 0), (1_000, 1)] {
        for (store, state) in [
            ("one", DOWN),
            ("other", DOWN),
            ("one", "cannot be used, so calls are allowed: WRONGTYPE"),
            ("one", "cannot be used, so this process counts alone: connection refused"),
            ("one", "cannot be used, so reservations are denied: connection refused"),
            ("one", "is busy, so calls wait for it: out of memory"),
        ] {
            assert_eq!(logged(log, store, state, now_ms), expected, "{store} {state} at {now_ms}");
        }
    }
}

#[test]
fn a_recovery_is_logged_once_after_each_logged_failure() {
    let log = &mut LogThrottle::default();
    for (store, state, now_ms, expected) in [
        ("one", DOWN, 0, 1),
        ("one", "works again", 1, 1),
        ("one", DOWN, 2, 0),
        ("other", DOWN, 3, 1),
        ("one", "works again", 3_600_000, 0),
        ("other", "works again", 3_600_000, 1),
        ("one", DOWN, 3_600_001, 1),
        ("one", "works again", 3_600_002, 1),
        ("one", "cannot be used, so reset may have done nothing: connection refused", 3_600_003, 100),
        ("one", "works again", 3_600_004, 1),
    ] {
        assert_eq!(logged(log, store, state, now_ms), expected, "{store} {state} at {now_ms}");
    }
}

#[test]
fn a_line_does_not_stand_for_a_later_limiter_of_its_name() {
    let log = &mut LogThrottle::default();
    assert_eq!([logged(log, "one", DOWN, 0), logged(log, "one", DOWN, 0)], [1, 1]);
}

#[test]
fn each_small_bucket_is_logged_once() {
    let mut log = LogThrottle::default();
    for (now_ms, expected) in [(0, Some(c"")), (0, None), (86_400_000, None)] {
        for policy in ["bucket 10 + 50000/second", "bucket 1 + 600/second", "bucket 2500001/30d"] {
            let warning = small_bucket_warning(&policy.parse().unwrap()).unwrap();
            assert_eq!(log.admit(&warning, now_ms), expected, "{policy} at {now_ms}");
        }
    }
}

#[test]
fn warnings_about_one_limit_pass_unchanged() {
    let mut log = LogThrottle::default();
    for state in [
        "cannot be used, so charges and blocks may be lost: connection refused",
        "is busy, so refunds may be lost: out of memory",
        "is outdated, so calls are allowed: the store runs another version",
        "is full",
        "was used with \"fixed 5/day\" within the last day",
    ] {
        let notes = ["a", "b"].map(|name| log.admit(&format!("the store of the limit {name:?} (one) {state}"), 0));
        assert_eq!(notes, [Some(c""); 2], "{state}");
    }
    for other in ["", "works again", "the store of the limit \"cut\\"] {
        assert_eq!([log.admit(other, 0), log.admit(other, 0)], [Some(c""); 2]);
    }
}
