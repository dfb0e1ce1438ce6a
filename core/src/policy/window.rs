//! The one place that encodes and decodes a policy's window.
//!
//! [`Policy`] is a closed enum, so a calendar or stepped window is stored in its `window` field as a code, in a range
//! that is no valid duration. Codes are part of stored data. See `docs/decisions/0010-windows-as-codes.md`.

use super::calendar::{self, DAY_MS, Period, QUARTER_HOUR_MINUTES, Weekday};
use super::{Policy, whole_ms};
use crate::decimal::Decimal;
use crate::error::{Error, Field, MAX_WINDOW_MS};
use alloc::string::ToString;
use core::ops::Range;
use core::time::Duration;

/// Plus `unit << 24`, `start << 16` and the offset in quarter hours from UTC-12:00.
const CALENDAR: u64 = 1 << 48;
/// Plus `step << 40` and the window in milliseconds.
const STEPPED: u64 = 1 << 49;
const MIN_OFFSET_MINUTES: i16 = -12 * 60;
const MAX_OFFSET_MINUTES: i16 = 14 * 60;

/// The resolution of a stepped sliding window.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum WindowStep {
    /// `by second`
    Second = 1,
    /// `by minute`
    Minute = 2,
    /// `by hour`
    Hour = 3,
    /// `by day`
    Day = 4,
}

impl WindowStep {
    pub(super) const ALL: [WindowStep; 4] = [WindowStep::Second, WindowStep::Minute, WindowStep::Hour, WindowStep::Day];

    /// Returns the step's length in milliseconds.
    #[must_use]
    pub const fn ms(self) -> u64 {
        match self {
            WindowStep::Second => 1_000,
            WindowStep::Minute => 60_000,
            WindowStep::Hour => 3_600_000,
            WindowStep::Day => DAY_MS,
        }
    }

    /// Returns the word that follows `by` in a policy string.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            WindowStep::Second => "second",
            WindowStep::Minute => "minute",
            WindowStep::Hour => "hour",
            WindowStep::Day => "day",
        }
    }

    /// Returns whether a window is two or more whole steps.
    pub(super) fn divides(self, window_ms: u64) -> bool {
        window_ms > self.ms() && window_ms.is_multiple_of(self.ms())
    }
}

/// The window of a policy, as [`Policy::window`] returns it.
///
/// Use it for anything that computes with a window: in a calendar or stepped policy, the `window` field holds a code
/// and not a length.
///
/// ```
/// # use ratelimit_core::Policy;
/// const DAY_MS: u64 = 86_400_000;
/// let window = "10000/month".parse::<Policy>()?.window();
/// assert_eq!(window.length_ms(), 31 * DAY_MS);
/// // February 1970.
/// assert_eq!(window.bounds_ms(40 * DAY_MS), 31 * DAY_MS..59 * DAY_MS);
/// # Ok::<(), ratelimit_core::Error>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Window {
    /// A window of constant length, or a token bucket's refill period.
    #[non_exhaustive]
    Plain {
        /// The length in milliseconds.
        length_ms: u64,
    },
    /// A fixed window that follows the calendar.
    #[non_exhaustive]
    Calendar {
        /// The unit, and the day on which it starts.
        period: Period,
        /// Periods start at midnight at this offset east of UTC.
        utc_offset_minutes: i16,
    },
    /// A sliding window that rounds the time of each grant down to a step.
    #[non_exhaustive]
    Stepped {
        /// The length in milliseconds: two or more whole steps.
        length_ms: u64,
        /// The step.
        step: WindowStep,
    },
}

impl Window {
    /// Returns the length in milliseconds. For a month or a year it is that of the longest one.
    #[must_use]
    pub const fn length_ms(self) -> u64 {
        match self {
            Window::Plain { length_ms } | Window::Stepped { length_ms, .. } => length_ms,
            Window::Calendar { period, .. } => period.max_days() * DAY_MS,
        }
    }

    /// Returns how long a grant counts at most, from its [rounded](Window::round_down_ms) time: the length, plus one
    /// step if there are steps.
    #[must_use]
    pub const fn span_ms(self) -> u64 {
        match self {
            Window::Stepped { length_ms, step } => length_ms + step.ms(),
            _ => self.length_ms(),
        }
    }

    /// Returns the resolution of a sliding window's log in milliseconds: the step, or 1 without steps.
    #[must_use]
    pub const fn step_ms(self) -> u64 {
        if let Window::Stepped { step, .. } = self { step.ms() } else { 1 }
    }

    /// Returns the time under which a sliding window logs a grant made at `time_ms`.
    #[must_use]
    pub const fn round_down_ms(self, time_ms: u64) -> u64 {
        time_ms - time_ms % self.step_ms()
    }

    /// Returns the fixed window that contains `time_ms`, in Unix milliseconds. A start before 1970 is reported as 0.
    #[must_use]
    pub fn bounds_ms(self, time_ms: u64) -> Range<u64> {
        if let Window::Calendar { period, utc_offset_minutes } = self {
            return calendar::Calendar::new(period, utc_offset_minutes).bounds_ms(time_ms.min(calendar::MAX_TIME_MS));
        }
        let start_ms = time_ms - time_ms.checked_rem(self.length_ms()).unwrap_or(0);
        start_ms..start_ms.saturating_add(self.length_ms())
    }

    /// Returns whether the policy's `window` field holds a code for a calendar or steps, instead of a length.
    #[must_use]
    pub const fn is_coded(self) -> bool {
        !matches!(self, Window::Plain { .. })
    }

    /// Returns a calendar window whose start day and offset are valid. A day in UTC is a plain window.
    pub(super) fn calendar(period: Period, utc_offset_minutes: i16) -> Window {
        match (period, utc_offset_minutes) {
            (Period::Day, 0) => Window::Plain { length_ms: DAY_MS },
            _ => Window::Calendar { period, utc_offset_minutes },
        }
    }

    /// Returns the value of a policy's `window` field.
    pub(super) fn encode(self) -> Duration {
        Duration::from_millis(match self {
            Window::Plain { length_ms } => length_ms,
            Window::Stepped { length_ms, step } => STEPPED + ((step as u64) << 40) + length_ms,
            Window::Calendar { period, utc_offset_minutes } => {
                let (unit, start) = match period {
                    Period::Day => (1, 0),
                    Period::Week { from } => (2, from as u64),
                    Period::Month { from_day } => (3, u64::from(from_day) - 1),
                    Period::Year => (4, 0),
                };
                let offset = ((utc_offset_minutes - MIN_OFFSET_MINUTES) / QUARTER_HOUR_MINUTES).unsigned_abs();
                CALENDAR + (unit << 24) + (start << 16) + u64::from(offset)
            }
        })
    }

    fn decode_calendar(code: u64) -> Option<Window> {
        let [offset, 0, start, unit, 0, 0, 0, 0] = code.checked_sub(CALENDAR)?.to_le_bytes() else { return None };
        let period = match (unit, start) {
            (1, 0) => Period::Day,
            (2, _) => Period::Week { from: *Weekday::ALL.get(usize::from(start))? },
            (3, 0..31) => Period::Month { from_day: start + 1 },
            (4, 0) => Period::Year,
            _ => return None,
        };
        let minutes = MIN_OFFSET_MINUTES + i16::from(offset) * QUARTER_HOUR_MINUTES;
        Some(Window::calendar(period, minutes)).filter(|window| window.is_coded() && is_utc_offset(minutes))
    }

    fn decode_stepped(code: u64) -> Option<Window> {
        let (number, length_ms) = (code.checked_sub(STEPPED)? >> 40, code % (1 << 40));
        let step = WindowStep::ALL.into_iter().find(|step| *step as u64 == number)?;
        (length_ms <= MAX_WINDOW_MS && step.divides(length_ms)).then_some(Window::Stepped { length_ms, step })
    }
}

pub(super) fn is_utc_offset(minutes: i16) -> bool {
    (MIN_OFFSET_MINUTES..=MAX_OFFSET_MINUTES).contains(&minutes) && minutes % QUARTER_HOUR_MINUTES == 0
}

impl Policy {
    /// Builds a calendar quota: at most `limit` permits in each day, week, month or year. Periods start at midnight,
    /// `utc_offset_minutes` east of UTC.
    ///
    /// ```
    /// # use ratelimit_core::{Period, Policy};
    /// let policy = Policy::calendar_window(1_000, Period::Month { from_day: 15 }, 330)?;
    /// assert_eq!(policy.to_string(), "fixed 1000/month from day 15 in UTC+05:30");
    /// # Ok::<(), ratelimit_core::Error>(())
    /// ```
    ///
    /// # Errors
    /// If the day is not from 1 to 31, or the offset is not whole quarter hours from UTC-12:00 to UTC+14:00.
    pub fn calendar_window(limit: u64, period: Period, utc_offset_minutes: i16) -> Result<Policy, Error> {
        if let Period::Month { from_day: day @ (0 | 32..) } = period {
            let value = ["month from day ", Decimal::of(day.into()).as_str()].concat();
            return Err(Error::malformed_text(Field::Policies, &value, "a month from day 1 to 31"));
        }
        if !is_utc_offset(utc_offset_minutes) {
            let rule = "at a UTC offset of -720 to 840 minutes, in quarter hours";
            return Err(Error::malformed_text(Field::Policies, &utc_offset_minutes.to_string(), rule));
        }
        Ok(Policy::fixed_window(limit, Window::calendar(period, utc_offset_minutes).encode()))
    }

    /// Builds a sliding window that keeps one log entry per step, for limits too large for an exact log.
    ///
    /// It allows at most `limit` permits in any span of `window`. A permit becomes available again at most one step
    /// late.
    ///
    /// ```
    /// # use ratelimit_core::{Policy, WindowStep};
    /// use std::time::Duration;
    ///
    /// let policy = Policy::stepped_window(1_000_000, Duration::from_secs(86_400), WindowStep::Minute)?;
    /// assert_eq!(policy.to_string(), "sliding 1000000/day by minute");
    /// # Ok::<(), ratelimit_core::Error>(())
    /// ```
    ///
    /// # Errors
    /// If the window is longer than 366 days, or is not two or more whole steps.
    pub fn stepped_window(limit: u64, window: Duration, step: WindowStep) -> Result<Policy, Error> {
        let length_ms = whole_ms(Field::WindowMs, window)?;
        if !step.divides(length_ms) {
            let value = Decimal::of(length_ms);
            return Err(Error::malformed_text(Field::WindowMs, value.as_str(), "two or more whole steps"));
        }
        Ok(Policy::sliding_window(limit, Window::Stepped { length_ms, step }.encode()))
    }

    /// Returns the policy's window, or a token bucket's refill period.
    #[must_use]
    pub fn window(&self) -> Window {
        let code = self.data().window_ms;
        let decoded = match self {
            Policy::FixedWindow { window, .. } | Policy::SlidingWindow { window, .. }
                if !window.subsec_nanos().is_multiple_of(1_000_000) =>
            {
                None
            }
            Policy::FixedWindow { .. } => Window::decode_calendar(code),
            Policy::SlidingWindow { .. } => Window::decode_stepped(code),
            Policy::TokenBucket { .. } => None,
        };
        decoded.unwrap_or(Window::Plain { length_ms: code })
    }
}
