//! The start of a request, in logs that record its end and its duration. A limiter decides at the start.

use super::time;
use jiff::SignedDuration;
use std::fmt;

/// Where the start of a request is from.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Start {
    /// The field with this name.
    Field(&'static str),
    /// The line's timestamp minus the duration with this name.
    Before(&'static str),
}

impl fmt::Display for Start {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Start::Field(name) => f.write_str(name),
            Start::Before(duration) => write!(f, "the timestamp minus {duration}"),
        }
    }
}

/// How a log writes a duration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unit {
    /// `0.012`, or with units as Go prints them, `1m2.5s`. A whole number is not read: it can be in any unit.
    Seconds,
    /// Seconds with exactly three decimals, as in nginx's `$request_time`.
    Nginx,
    /// `12` or `12.5`.
    Milliseconds,
    /// W3C's `time-taken`: CloudFront writes seconds with decimals, and IIS whole milliseconds.
    TimeTaken,
}

/// The durations in JSON that end at the line's timestamp. Applications use the same names with other units, so a line
/// must also have one of the members that identify nginx, CloudFront or pino-http.
pub(super) const JSON_DURATIONS: [(&str, Unit, &[&str]); 3] = [
    ("request_time", Unit::Nginx, &["msec", "time_iso8601", "time_local"]),
    ("time-taken", Unit::TimeTaken, &["c-ip"]),
    ("responseTime", Unit::Milliseconds, &["req.remoteAddress"]),
];

/// A greater number is no duration. Some logs have a Unix time in `request_time`.
const LONGEST_MS: u32 = 30 * 86_400_000;
/// A start can be this much after the line's timestamp, which may be cut to the second or the minute.
const CUT_MS: u64 = 60_000;

/// Returns whether a time can be the start of the request in a line.
pub(super) fn is_plausible(start_ms: u64, written_ms: u64) -> bool {
    (written_ms.saturating_sub(LONGEST_MS.into())..written_ms + CUT_MS).contains(&start_ms)
}

/// Returns the start of a request that ended at `end_ms`, which the log wrote as `end`.
///
/// If the end has only whole seconds, so has the result. Subtracting 12 ms from it would suggest a precision that the
/// log does not have, and move nearly every request into the second before its own.
pub(super) fn before(end_ms: u64, end: &[u8], duration: &[u8], unit: Unit) -> Option<u64> {
    let duration_ms = milliseconds(str::from_utf8(duration).ok()?, unit)?;
    let step_ms = if time::has_fraction(end) { 1 } else { 1000 };
    end_ms.checked_sub((duration_ms + step_ms / 2) / step_ms * step_ms)
}

fn milliseconds(text: &str, unit: Unit) -> Option<u64> {
    let ms = match unit {
        Unit::Seconds if text.ends_with('s') => text.parse::<SignedDuration>().ok()?.as_millis_f64(),
        Unit::Seconds | Unit::TimeTaken if text.contains('.') => text.parse::<f64>().ok()? * 1000.0,
        Unit::Nginx if text.split_once('.')?.1.len() == 3 => text.parse::<f64>().ok()? * 1000.0,
        Unit::Seconds | Unit::Nginx => return None,
        Unit::Milliseconds | Unit::TimeTaken => text.parse().ok()?,
    };
    #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the range is checked")]
    (0.0..f64::from(LONGEST_MS)).contains(&ms).then(|| ms.round() as u64)
}
