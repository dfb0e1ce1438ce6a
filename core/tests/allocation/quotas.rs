//! Views, debt and blocks cost no memory for a key.

use crate::limiter;
use crate::meter::{allocations, live_bytes};
use ratelimit_core::{Limiter, Policy};

const LIMITS: [&str; 4] = ["5/hour", "bucket 6/hour", "sliding 5/hour", "5/hour; bucket 6/hour"];

fn parsed(limits: &str) -> Limiter {
    limiter(&Policy::parse_stack(limits).expect("the text is valid"), 1000)
}

#[test]
fn a_key_that_has_a_row_costs_no_allocation() {
    for limits in LIMITS {
        let limiter = parsed(limits);
        let view = limiter.with_limits(&limits.replace('5', "9")).unwrap();
        let _ = limiter.check("ada");
        let calls = || {
            assert_eq!(view.settle("ada", &view.check("ada"), 20), Ok(19));
            assert_eq!(limiter.settle("ada", &limiter.charge("ada", 20).unwrap(), 1), Ok(-19));
            assert!(limiter.block("ada", 1000).unwrap().blocked && view.check("ada").blocked);
        };
        assert_eq!(allocations(calls), 0, "{limits}");
    }
}

/// So few keys are in one table. When it doubles from 256 places, each new place takes a row and a byte.
#[cfg(all(feature = "std", target_pointer_width = "64"))]
#[test]
fn a_row_keeps_its_size_with_debt_and_a_block() {
    let row_bytes = LIMITS.map(|limits| {
        let limiter = parsed(limits);
        let fill = |keys: u64| {
            for key in (0..keys).map(u64::to_le_bytes) {
                assert!(limiter.block(key, 1000).is_ok() && limiter.charge(key, 1_000_000).unwrap().blocked);
            }
            live_bytes()
        };
        let before = fill(150);
        (fill(300) - before) / 256 - 1
    });
    assert_eq!(row_bytes, [32, 32, 64, 40]);
}

#[test]
fn charges_do_not_let_a_log_grow() {
    let limiter = parsed("sliding 5/hour");
    let charge = |now_ms| assert!(limiter.charge_at("ada", now_ms, 1).unwrap().is_allowed());
    charge(0);
    let before = live_bytes();
    (1..70).for_each(charge);
    assert_eq!(allocations(|| (70..5000).for_each(charge)), 0);
    assert!(live_bytes() - before <= limiter.max_bytes_per_identity().try_into().unwrap());
}

#[test]
fn the_last_view_keeps_the_counts_and_no_earlier_view() {
    let before = live_bytes();
    let mut view = parsed("5/hour").with_limits("2000/hour").unwrap();
    let _ = view.check("ada");
    let held = live_bytes();
    for _ in 0..1000 {
        view = view.with_limits("2000/hour").unwrap();
    }
    assert_eq!((live_bytes(), view.remaining("ada")), (held, 1999));
    drop(view);
    assert_eq!(live_bytes(), before);
}
