//! Parses and formats the words of calendar and stepped windows: `month from day 15 in UTC+05:30`, `by minute`.

use super::{Tokens, is_name, unit_ms, write_period};
use crate::decimal::Decimal;
use crate::error::{Error, MAX_WINDOW_MS};
use crate::policy::calendar::{DAY_MS, Period, Weekday};
use crate::policy::window::{Window, WindowStep, is_utc_offset};
use core::fmt;
use core::time::Duration;

/// Returns the calendar period that a unit names, with its default start.
pub(super) fn period_of(word: &str) -> Option<Period> {
    let longer = [Period::Week { from: Weekday::Monday }, Period::Month { from_day: 1 }, Period::Year];
    let day = (unit_ms(word) == Some(DAY_MS)).then_some(Period::Day);
    longer.into_iter().find(|period| is_name(word, period.name())).or(day)
}

/// Reads what can follow a period's name: its start, then its offset.
pub(super) fn read_calendar(tokens: &mut Tokens<'_>, mut period: Period) -> Result<Window, Error> {
    match &mut period {
        Period::Week { from } if tokens.take_word("from") => {
            let found = Weekday::ALL.into_iter().find(|day| tokens.take_word(day.name()));
            *from = found.ok_or_else(|| tokens.expected("a weekday, monday to sunday"))?;
        }
        Period::Month { from_day } if tokens.take_word("from") => {
            let has_word = tokens.take_word("day");
            let wrong = tokens.expected("day 1 to day 31, such as month from day 15");
            let day = tokens.number().and_then(|day| u8::try_from(day.value()).ok());
            *from_day = day.filter(|day| has_word && (1..=31).contains(day)).ok_or(wrong)?;
        }
        _ => {}
    }
    Ok(Window::calendar(period, if tokens.take_word("in") { read_offset(tokens)? } else { 0 }))
}

/// Reads a UTC offset in minutes. It runs to the next blank, `;` or `,`.
fn read_offset(tokens: &mut Tokens<'_>) -> Result<i16, Error> {
    let rest = tokens.rest().as_bytes();
    let length = rest.iter().take_while(|byte| !matches!(byte, b' ' | b'\t' | b'\r' | b'\n' | b';' | b',')).count();
    let Some((_, signed)) = rest[..length].split_at_checked(3).filter(|(name, _)| name.eq_ignore_ascii_case(b"utc"))
    else {
        return Err(tokens.expected("UTC; zone names are not supported, so write an offset such as UTC+01:00"));
    };
    let minutes = match signed {
        [] => Some(0),
        [b'+', time @ ..] => minutes_of(time),
        [b'-', time @ ..] => minutes_of(time).map(|minutes| -minutes),
        _ => None,
    };
    let wrong = tokens.expected("an offset from UTC-12:00 to UTC+14:00 in quarter hours, such as UTC+05:30");
    tokens.skip(length);
    minutes.filter(|minutes| is_utc_offset(*minutes)).ok_or(wrong)
}

/// Parses `H`, `HH`, `H:MM` or `HH:MM`.
fn minutes_of(time: &[u8]) -> Option<i16> {
    let number = |digits: &[u8]| {
        let is_valid = matches!(digits.len(), 1 | 2) && digits.iter().all(u8::is_ascii_digit);
        is_valid.then(|| digits.iter().fold(0, |number, digit| 10 * number + i16::from(digit - b'0')))
    };
    match time {
        [hours @ .., b':', tens @ b'0'..=b'5', ones] => Some(60 * number(hours)? + number(&[*tens, *ones])?),
        hours => Some(60 * number(hours)?),
    }
}

/// Reads the step after `by`. A window that is out of range stays plain, for validation to report.
pub(super) fn read_step(tokens: &mut Tokens<'_>, length_ms: u64) -> Result<Window, Error> {
    let step_ms = tokens.word().and_then(unit_ms);
    let step = WindowStep::ALL.into_iter().find(|step| Some(step.ms()) == step_ms);
    let step = step.ok_or_else(|| tokens.expected("a step: second, minute, hour or day"))?;
    let is_in_range = (1..=MAX_WINDOW_MS).contains(&length_ms);
    if is_in_range && !step.divides(length_ms) {
        return Err(tokens.expected("a smaller step; the window must be two or more whole steps"));
    }
    tokens.advance();
    Ok(if is_in_range { Window::Stepped { length_ms, step } } else { Window::Plain { length_ms } })
}

/// Writes a window from the `/` on, without defaults. The string is part of storage keys, so it never changes.
pub(in crate::policy) fn write_window(f: &mut impl fmt::Write, window: Window) -> fmt::Result {
    let Window::Calendar { period, utc_offset_minutes } = window else {
        write_period(f, Duration::from_millis(window.length_ms()))?;
        return if let Window::Stepped { step, .. } = window { write_pair(f, " by ", step.name()) } else { Ok(()) };
    };
    write_pair(f, "/", period.name())?;
    match period {
        Period::Week { from } if from != Weekday::Monday => write_pair(f, " from ", from.name())?,
        Period::Month { from_day: day @ 2.. } => write_pair(f, " from day ", Decimal::of(day.into()).as_str())?,
        _ => {}
    }
    if utc_offset_minutes != 0 {
        let minutes = u64::from(utc_offset_minutes.unsigned_abs());
        let sign = if utc_offset_minutes < 0 { " in UTC-" } else { " in UTC+" };
        for (before, number) in [(sign, minutes / 60), (":", minutes % 60)] {
            write_pair(f, before, if number < 10 { "0" } else { "" })?;
            f.write_str(Decimal::of(number).as_str())?;
        }
    }
    Ok(())
}

fn write_pair(f: &mut impl fmt::Write, first: &str, second: &str) -> fmt::Result {
    f.write_str(first)?;
    f.write_str(second)
}
