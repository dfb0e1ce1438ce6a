//! The boundaries of days, weeks, months and years in the Gregorian calendar, at a fixed offset from UTC.

use core::ops::Range;
#[cfg(feature = "std")]
use core::sync::atomic::{AtomicU64, Ordering};

pub(super) const DAY_MS: u64 = 86_400_000;
pub(super) const QUARTER_HOUR_MINUTES: i16 = 15;
/// Far beyond every valid time, and early enough for four times its day to fit in 32 bits.
pub(super) const MAX_TIME_MS: u64 = 1 << 56;

/// Days are counted from 1 March of the year 0, so that none is negative and a leap day ends its year.
const DAYS_BEFORE_1970: u32 = 719_468;
/// Day 0 is a Wednesday.
const FIRST_WEEKDAY: u32 = Weekday::Wednesday as u32;
const DAYS_IN_400_YEARS: u32 = 146_097;
const DAYS_IN_4_YEARS: u32 = 1_461;
/// The days from 1 March to 1 January.
const DAYS_BEFORE_JANUARY: u32 = 306;

/// The unit of a calendar window, and the day on which it starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Period {
    /// From midnight to midnight.
    Day,
    /// Seven days.
    Week {
        /// The first day of the week. Policy strings default to Monday.
        from: Weekday,
    },
    /// A calendar month, or a billing month.
    Month {
        /// The first day, `1 ..= 31`. A month that is too short for it uses its last day.
        from_day: u8,
    },
    /// From 1 January.
    Year,
}

impl Period {
    /// Returns the unit in a policy string: `day`, `week`, `month` or `year`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Period::Day => "day",
            Period::Week { .. } => "week",
            Period::Month { .. } => "month",
            Period::Year => "year",
        }
    }

    pub(super) const fn max_days(self) -> u64 {
        match self {
            Period::Day => 1,
            Period::Week { .. } => 7,
            Period::Month { .. } => 31,
            Period::Year => 366,
        }
    }
}

/// The day on which a calendar week starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs, reason = "the names say it all")]
pub enum Weekday {
    Monday,
    Tuesday,
    Wednesday,
    Thursday,
    Friday,
    Saturday,
    Sunday,
}

impl Weekday {
    pub(super) const ALL: [Weekday; 7] = {
        use Weekday::*;
        [Monday, Tuesday, Wednesday, Thursday, Friday, Saturday, Sunday]
    };

    /// Returns the word that follows `from` in a policy string, such as `monday`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"][self as usize]
    }
}

/// A calendar window, prepared for checks.
pub(crate) struct Calendar {
    period: Period,
    utc_offset_ms: i32,
    /// The period that was found last, in quarter hours: its end, and in the low 16 bits its length. Nearly every check
    /// falls into it, and finding a month would make a check a third slower.
    #[cfg(feature = "std")]
    last: AtomicU64,
}

impl Calendar {
    pub(crate) fn new(period: Period, utc_offset_minutes: i16) -> Calendar {
        Calendar {
            period,
            utc_offset_ms: i32::from(utc_offset_minutes) * 60_000,
            #[cfg(feature = "std")]
            last: AtomicU64::new(0),
        }
    }

    /// Returns the period that contains a Unix time of at most [`MAX_TIME_MS`]. A start before 1970 is 0.
    #[cfg(feature = "std")]
    #[inline(always)]
    pub(crate) fn bounds_ms(&self, time_ms: u64) -> Range<u64> {
        const QUARTER_HOUR_MS: u64 = 900_000;
        let last = self.last.load(Ordering::Relaxed);
        let (end_ms, length_ms) = ((last >> 16) * QUARTER_HOUR_MS, (last & 0xffff) * QUARTER_HOUR_MS);
        if (end_ms - length_ms..end_ms).contains(&time_ms) {
            return end_ms - length_ms..end_ms;
        }
        let found = self.find(time_ms);
        let (end, length) = (found.end / QUARTER_HOUR_MS, (found.end - found.start) / QUARTER_HOUR_MS);
        self.last.store(end << 16 | length, Ordering::Relaxed);
        found
    }

    #[cfg(not(feature = "std"))]
    pub(crate) fn bounds_ms(&self, time_ms: u64) -> Range<u64> {
        self.find(time_ms)
    }

    #[inline(never)]
    fn find(&self, time_ms: u64) -> Range<u64> {
        let shift_ms = (u64::from(DAYS_BEFORE_1970) * DAY_MS).wrapping_add_signed(self.utc_offset_ms.into());
        #[allow(clippy::cast_possible_truncation, reason = "the last day is below 2^30")]
        let day = ((time_ms + shift_ms) / DAY_MS) as u32;
        let days = match self.period {
            Period::Day => day..day + 1,
            Period::Week { from } => {
                let first = day - (day + FIRST_WEEKDAY + 7 - from as u32) % 7;
                first..first + 7
            }
            Period::Month { from_day } => month_of(day, u32::from(from_day) - 1),
            Period::Year => year_of(day),
        };
        (u64::from(days.start) * DAY_MS).saturating_sub(shift_ms)..u64::from(days.end) * DAY_MS - shift_ms
    }
}

/// Returns a day's year, which starts in March, and the days since that start.
#[inline(always)]
fn split(day: u32) -> (u32, u32) {
    // Put back the leap days that centuries skip. Then every fourth year has one.
    let centuries = (4 * day + 3) / DAYS_IN_400_YEARS;
    let quarter_days = 4 * (day + centuries - centuries / 4) + 3;
    (quarter_days / DAYS_IN_4_YEARS, quarter_days % DAYS_IN_4_YEARS / 4)
}

/// Returns 1 if February has 29 days in this year of the civil calendar, else 0.
#[inline(always)]
pub(crate) fn leap_days(year: u32) -> u32 {
    (year.is_multiple_of(4) && (!year.is_multiple_of(100) || year.is_multiple_of(400))).into()
}

/// Returns the days of the month that contains `day`, for months that start `skipped` days after the first.
#[inline(always)]
fn month_of(day: u32, skipped: u32) -> Range<u32> {
    /// From the February before a year to the March after it.
    const LENGTHS: [u8; 14] = [28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31, 31, 28, 31];
    let (year, day_of_year) = split(day);
    // From March on, every five months have 153 days.
    let month = (5 * day_of_year + 2) / 153;
    let first = day - day_of_year + (153 * month + 2) / 5;
    let length = |index: u32| match LENGTHS[index as usize % LENGTHS.len()] {
        28 => 28 + leap_days(year + u32::from(index > 0)),
        days => days.into(),
    };
    let own_length = length(month + 1);
    let start = first + skipped.min(own_length - 1);
    if day >= start {
        start..first + own_length + skipped.min(length(month + 2) - 1)
    } else {
        first - length(month).saturating_sub(skipped).max(1)..start
    }
}

fn year_of(day: u32) -> Range<u32> {
    let (year, day_of_year) = split(day);
    let january = day - day_of_year + DAYS_BEFORE_JANUARY;
    if day >= january { january..january + 365 + leap_days(year + 1) } else { january - 365 - leap_days(year)..january }
}
