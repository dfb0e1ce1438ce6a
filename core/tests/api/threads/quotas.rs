//! Views, settlements and `check_all` keep exact totals.

use super::crowd::{crowd, limiter};
use ratelimit_core::{AsKey, Limiter, Policy, check_all_at};

fn parsed(limits: &str) -> Limiter {
    limiter(&Policy::parse_stack(limits).expect("the text is valid"), 100)
}

#[test]
fn views_that_change_with_each_call_grant_exactly_the_highest_limit() {
    for form in ["N/hour", "sliding N/hour", "N/hour; sliding N/day; bucket 9000/day"] {
        let limiter = parsed(&form.replace('N', "10"));
        let places = crowd(4, |_| {
            let check = |limit: u32| limiter.with_limits(&form.replace('N', &limit.to_string())).unwrap().check("ada");
            let granted =
                [500, 2000, 0, 1500].into_iter().cycle().take(2400).map(check).filter(|made| made.is_allowed());
            granted.map(|made| made.limit - made.remaining).collect::<Vec<_>>()
        });
        let mut places = places.concat();
        places.sort_unstable();
        assert!(places.into_iter().eq(1..=2000), "{form}: a permit was granted twice or never");
        assert_eq!(limiter.stats().allowed, 2000);
    }
}

#[test]
fn no_charge_or_settlement_is_lost() {
    for limits in ["90000/hour", "sliding 90000/hour", "bucket 90000/hour"] {
        let limiter = parsed(limits);
        crowd(4, |thread| {
            for _ in 0..2000 {
                limiter.settle("ada", &limiter.charge("ada", 3).unwrap(), 2 * thread).unwrap();
            }
        });
        assert_eq!(limiter.remaining("ada"), 90_000 - 2000 * (2 + 4 + 6), "{limits}");
    }
}

#[test]
fn check_all_in_either_order_keeps_only_what_it_allowed() {
    let (wide, narrow) = (parsed("bucket 9000/hour"), parsed("sliding 3000/hour"));
    let allowed = crowd(4, |thread| {
        let mut parts = [(&wide, "ada".as_key(), 2), (&narrow, "ada".as_key(), 1)];
        parts.rotate_left(usize::from(thread < 2));
        (0..2000).filter(|_| check_all_at(&parts, 0).unwrap().is_allowed()).count()
    });
    assert_eq!((allowed.iter().sum(), wide.remaining("ada"), narrow.remaining("ada")), (3000_usize, 3000, 0));
}
