//! Calendar windows, stepped windows and usage.

use crate::is_plain;
use ratelimit_any::{CallError, Options, Pending};
use ratelimit_core::{Error, Limiter, Period, Policy, RecordError, Records, Usage, Weekday, Window, WindowStep};
use std::ops::Range;
use std::time::Duration;

#[test]
fn windows() -> Result<(), Error> {
    let periods =
        [Period::Day, Period::Week { from: Weekday::Sunday }, Period::Month { from_day: 31_u8 }, Period::Year];
    for period in periods {
        let window: Window = Policy::calendar_window(5_u64, period, -210_i16)?.window();
        assert!(matches!(window, Window::Calendar { period: own, utc_offset_minutes: -210_i16, .. } if own == period));
        let _: (&'static str, Range<u64>, bool) = (period.name(), window.bounds_ms(5_u64), window.is_coded());
    }
    for step in [WindowStep::Second, WindowStep::Minute, WindowStep::Hour, WindowStep::Day] {
        let window = Policy::stepped_window(5_u64, Duration::from_secs(172_800), step)?.window();
        assert!(matches!(window, Window::Stepped { length_ms: 172_800_000_u64, step: own, .. } if own == step));
        let _: [u64; 5] = [window.length_ms(), window.span_ms(), window.step_ms(), window.round_down_ms(5), step.ms()];
        let _: &'static str = step.name();
    }
    assert!(matches!("5/s".parse::<Policy>()?.window(), Window::Plain { length_ms: 1_000_u64, .. }));
    // No wildcard: `Weekday` is exhaustive.
    let _: fn(Weekday) -> &'static str = |day| match day {
        Weekday::Monday | Weekday::Tuesday | Weekday::Wednesday | Weekday::Thursday => day.name(),
        Weekday::Friday | Weekday::Saturday | Weekday::Sunday => day.name(),
    };
    is_plain::<(Window, Period, Weekday, WindowStep)>();
    Ok(())
}

#[test]
fn usage() -> Result<(), Box<dyn std::error::Error>> {
    let limiter: Limiter = "5/month".parse()?;
    let all: Vec<Usage> = limiter.usage("ada");
    let Usage { policy, limit, used, remaining, reset_after_ms, blocked, .. } = all[0];
    let _: (u8, u32, u32, u32, u64, bool) = (policy, limit, used, remaining, reset_after_ms, blocked);
    let at: Result<Vec<Usage>, Error> = limiter.usage_at("ada", 5_u64);
    let of_record: Result<Vec<Usage>, RecordError> = Records::new(limiter.policies())?.usage(&[], 5_u64);
    assert_eq!(at?, of_record?);
    let pending: Pending<Result<Vec<ratelimit_any::Usage>, CallError>> =
        Options::new().open(limiter.policies())?.usage("ada");
    assert_eq!(pending.wait()?[0].remaining, 5);
    let _: Option<(ratelimit_any::Period, ratelimit_any::Weekday, ratelimit_any::Window, ratelimit_any::WindowStep)> =
        None;
    is_plain::<Usage>();
    Ok(())
}
