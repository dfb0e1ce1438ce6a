//! Calendar boundaries against a walk through the days, and usage against the log of what was granted.

use super::bounds::Ledger;
use super::policies::limit;
use super::world::{KEYS, Time, cases, worlds};
use proptest::prelude::*;
use ratelimit_core::{Period, Policy};

const DAY_MS: u64 = 86_400_000;

/// Returns the first day and the length of each month from 1970 on, until the calendar has repeated.
fn months() -> impl Iterator<Item = (u64, u64)> {
    let lengths = (1970..2400).flat_map(|year| {
        let is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
        [31, 28 + u64::from(is_leap), 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]
    });
    lengths.scan(0, |first, length| Some((std::mem::replace(first, *first + length), length)))
}

fn assert_boundaries(period: Period, offset_minutes: i16, days: impl Iterator<Item = u64>) {
    let window = Policy::calendar_window(1, period, offset_minutes).expect("in range").window();
    let to_ms = |day: u64| (day * DAY_MS).saturating_add_signed(-60_000 * i64::from(offset_minutes));
    for pair in days.map(to_ms).collect::<Vec<_>>().windows(2) {
        for time_ms in [pair[0], pair[0].midpoint(pair[1]), pair[1] - 1] {
            assert_eq!(window.bounds_ms(time_ms), pair[0]..pair[1], "{window:?} at {time_ms}");
        }
    }
}

#[test]
fn months_and_years_follow_the_calendar() {
    for offset_minutes in [0, -720, 840] {
        assert_boundaries(Period::Year, offset_minutes, months().step_by(12).map(|(first, _)| first));
        for from_day in [1, 2, 28, 29, 30, 31] {
            let starts = months().map(|(first, length)| first + length.min(from_day.into()) - 1);
            assert_boundaries(Period::Month { from_day }, offset_minutes, starts);
        }
    }
}

#[test]
fn a_constructor_rejects_what_no_code_can_hold() {
    let message = |policy: Result<Policy, ratelimit_core::Error>| policy.unwrap_err().to_string();
    for from_day in [0, 32] {
        let expected = format!("policies is \"month from day {from_day}\", must be a month from day 1 to 31");
        assert_eq!(message(Policy::calendar_window(1, Period::Month { from_day }, 0)), expected);
    }
    for minutes in [-735, 855, 20, i16::MIN] {
        assert!(message(Policy::calendar_window(1, Period::Day, minutes)).contains("-720 to 840 minutes"));
    }
    for seconds in [60, 150] {
        let window = std::time::Duration::from_secs(seconds);
        let policy = Policy::stepped_window(1, window, ratelimit_core::WindowStep::Minute);
        assert!(message(policy).ends_with("must be two or more whole steps"));
    }
}

proptest! {
    #![proptest_config(cases(500))]

    #[test]
    fn usage_is_what_the_grants_have_taken_and_changes_nothing(world in worlds(Time::Forward)) {
        let (limiter, unread) = (world.limiter(), world.limiter());
        let mut ledgers: Vec<Ledger> = (0..KEYS).map(|_| Ledger::default()).collect();
        for step in &world.steps {
            let decision = step.run(&limiter);
            prop_assert_eq!(decision, step.run(&unread));
            if let Some((call, grant)) = step.call().zip(decision.filter(|decision| decision.is_allowed())) {
                ledgers[usize::from(call.key)].add(grant.at_ms, call.cost);
            }
            for (key, ledger) in (0..KEYS).zip(&ledgers) {
                for (usage, policy) in limiter.usage_at([key], step.now_ms()).unwrap().iter().zip(&world.policies) {
                    let room = ledger.room(policy, step.now_ms());
                    prop_assert_eq!((usage.used.into(), usage.remaining.into()), (limit(policy) - room, room));
                    if usage.used > 0 {
                        let reset_ms = step.now_ms() + usage.reset_after_ms;
                        prop_assert!(ledger.room(policy, reset_ms - 1) == room && ledger.room(policy, reset_ms) > room);
                    }
                }
            }
        }
        prop_assert_eq!((limiter.len(), limiter.stats()), (unread.len(), unread.stats()));
    }
}
