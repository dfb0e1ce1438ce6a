//! The message of an [`Error`].

use super::{Error, Field, INEXACT_RULE, OVERSIZED_RULE, SLOWER_RULE};
use crate::decimal::Decimal;
use alloc::string::String;
use core::fmt;

/// A message shows at most this many bytes of a value.
const MAX_SHOWN_BYTES: usize = 300;

impl Error {
    /// Writes the same message as `Display`, without linking the formatting machinery.
    ///
    /// # Errors
    /// If the writer fails. Writing to a `String` never does.
    pub fn write_to(&self, f: &mut impl fmt::Write) -> fmt::Result {
        match self {
            // A policy string has periods such as 30s, so a field name in milliseconds would confuse.
            Error::OutOfRange { field: Field::WindowMs, value, offset: Some(_) } => {
                fill(f, "the window is * ms, must be from 1 ms to 366 days", &[&shortened(value, MAX_SHOWN_BYTES)])?;
            }
            Error::OutOfRange { field: Field::RefillPeriodMs, value, offset: Some(_) } => {
                fill(
                    f,
                    "the refill period is * ms, must be from 1 ms to 366 days",
                    &[&shortened(value, MAX_SHOWN_BYTES)],
                )?;
            }
            Error::OutOfRange { field, value, .. } => {
                write_range(f, "* is *, must be from * to *", *field, value)?;
                if matches!(field, Field::Limit | Field::Capacity) && is_count(value) {
                    f.write_str("; count in a larger unit, such as kilobytes instead of bytes")?;
                }
            }
            Error::NotWholeMilliseconds { field, value_ns } => {
                let value_ns = Decimal::of_wide(*value_ns);
                fill(f, "* is * ns, must be whole milliseconds", &[field.name(), value_ns.as_str()])?;
            }
            Error::BucketTooLarge { capacity, refill_period_ms, .. } => {
                let template = "capacity is * and refill_period_ms *, their product must be at most 4503599627370496";
                fill_numbers(f, template, [*capacity, *refill_period_ms])?;
            }
            Error::SlidingLogTooLong { limit, window_ms, .. } => {
                let template = "limit is * in a sliding window of window_ms *, the smaller of the two must be at most \
                    100000; a token bucket or a fixed window has no such bound";
                fill_numbers(f, template, [*limit, *window_ms])?;
                if let Some(step) = advised_step(*window_ms) {
                    fill(f, ", and a step such as \"by *\" shortens the log", &[step])?;
                }
            }
            Error::PolicyCount { count, .. } => {
                // This count is valid for a limiter, so the error came from parsing a single policy.
                let single = (1..=4).contains(count);
                let template = if single { "policies are *, must be 1" } else { "policies are *, must be from 1 to 4" };
                fill(f, template, &[Decimal::of(*count as u64).as_str()])?;
            }
            Error::PolicySyntax { expected, .. } => fill(f, "policies: expected *", &[expected])?,
            Error::NotAnInteger { field, value } => {
                write_range(f, "* is *, must be an integer from * to *", *field, value)?;
            }
            Error::Malformed { field, value, rule } => {
                let (value, nearest) = split_nearest(value, rule);
                fill(f, "* is ", &[field.name()])?;
                write_quoted(f, &shortened(value, MAX_SHOWN_BYTES))?;
                fill(f, ", must be *", &[rule])?;
                if let Some(nearest) = nearest {
                    fill(f, "; the *", &[nearest])?;
                }
            }
        }
        if let Some(offset) = self.offset() {
            fill(f, " (at offset *)", &[Decimal::of(offset as u64).as_str()])?;
        }
        // This follows the offset, because programs may match the whole text before it.
        if let Error::SlidingLogTooLong { window_ms, .. } = self
            && let Some(step) = advised_step(*window_ms)
        {
            fill(f, ". To allow this many permits, use a policy string with the step \"by *\"", &[step])?;
        }
        Ok(())
    }
}

impl Error {
    /// Returns the message. Unlike `to_string`, it keeps `core::fmt` out of the WebAssembly module.
    #[doc(hidden)]
    #[must_use]
    pub fn message(&self) -> String {
        let mut text = String::new();
        let _ = self.write_to(&mut text);
        text
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write_to(f)
    }
}

/// Splits off the second line that [`Error::bucket_does_not_fit`] has added to a value.
fn split_nearest<'a>(value: &'a str, rule: &str) -> (&'a str, Option<&'a str>) {
    match value.split_once('\n') {
        Some((view, nearest)) if [SLOWER_RULE, INEXACT_RULE, OVERSIZED_RULE].contains(&rule) => (view, Some(nearest)),
        _ => (value, None),
    }
}

/// Returns a text for a message, without its middle if it is longer than `max_bytes`. It can come from a user's input,
/// and ends up in logs.
#[must_use]
pub fn shortened(text: &str, max_bytes: usize) -> String {
    if text.len() <= max_bytes {
        return text.into();
    }
    let head = &text[..text.floor_char_boundary(max_bytes / 2)];
    let tail = &text[text.ceil_char_boundary(text.len() - max_bytes / 2)..];
    [head, "...", tail].concat()
}

/// Returns a value for a message. If it could be a URL or a connection string with a password, only its scheme is kept.
/// `withoutPassword` in the npm package has the same rule.
#[must_use]
#[inline(never)]
pub fn without_password(value: &str) -> String {
    // Searching for a `&str` would add 1.5 kB to the WebAssembly module, or 2 % of the smallest worker.
    let has = |part: &[u8]| value.as_bytes().windows(part.len()).any(|window| window.eq_ignore_ascii_case(part));
    let may_have_password = has(b"password=") || (has(b":") && (has(b"@") || has(b"=")));
    if !may_have_password {
        return value.into();
    }
    let scheme_length = value.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || *byte == b'+').count();
    let scheme = value.get(..scheme_length + "://".len()).filter(|start| start.ends_with("://"));
    [scheme.unwrap_or_default(), "***"].concat()
}

/// Returns whether a value is a count, and not a negative number or one that a C caller has cast to 64 unsigned bits.
fn is_count(value: &str) -> bool {
    value.parse().is_ok_and(|number: u64| number < 1 << 63)
}

/// Returns a step that divides this window into at least 60 parts, and keeps its log within the bound.
fn advised_step(window_ms: u64) -> Option<&'static str> {
    let fits = |step_ms| window_ms.is_multiple_of(step_ms) && (60..100_000).contains(&(window_ms / step_ms));
    let steps = [(60_000, "minute"), (1_000, "second"), (3_600_000, "hour")];
    steps.into_iter().find_map(|(step_ms, name)| fits(step_ms).then_some(name))
}

/// Writes a template with each `*` replaced by the next word. `write!` would link `core::fmt`, which adds
/// 2.3 kB to the WebAssembly module.
#[inline(never)]
fn fill(f: &mut impl fmt::Write, template: &str, words: &[&str]) -> fmt::Result {
    let mut words = words.iter();
    for (index, piece) in template.split('*').enumerate() {
        if index > 0 {
            f.write_str(words.next().copied().unwrap_or_default())?;
        }
        f.write_str(piece)?;
    }
    Ok(())
}

fn fill_numbers(f: &mut impl fmt::Write, template: &str, numbers: [u64; 2]) -> fmt::Result {
    let [one, other] = numbers.map(Decimal::of);
    fill(f, template, &[one.as_str(), other.as_str()])
}

fn write_range(f: &mut impl fmt::Write, template: &str, field: Field, value: &str) -> fmt::Result {
    let (min, max) = (Decimal::of(field.min()), Decimal::of(field.max()));
    fill(f, template, &[field.name(), &shortened(value, MAX_SHOWN_BYTES), min.as_str(), max.as_str()])
}

/// Writes a quoted, escaped string.
#[cfg(feature = "std")]
pub(crate) fn write_quoted(f: &mut impl fmt::Write, text: &str) -> fmt::Result {
    write!(f, "{text:?}")
}

/// Writes a quoted, escaped string without linking the Unicode tables of printable characters.
#[cfg(not(feature = "std"))]
pub(crate) fn write_quoted(f: &mut impl fmt::Write, text: &str) -> fmt::Result {
    f.write_str("\"")?;
    for character in text.chars() {
        match character {
            '"' | '\\' => f.write_str(if character == '"' { "\\\"" } else { "\\\\" })?,
            '\n' => f.write_str("\\n")?,
            '\r' => f.write_str("\\r")?,
            '\t' => f.write_str("\\t")?,
            '\0' => f.write_str("\\0")?,
            '\x01'..='\x1f' | '\x7f'..='\u{9f}' => {
                let digit = |half: u32| char::from_digit(half, 16).unwrap_or('0');
                let number = u32::from(character);
                f.write_str("\\u{")?;
                if number >= 16 {
                    f.write_char(digit(number >> 4))?;
                }
                f.write_char(digit(number & 15))?;
                f.write_str("}")?;
            }
            _ => f.write_char(character)?,
        }
    }
    f.write_str("\"")
}
