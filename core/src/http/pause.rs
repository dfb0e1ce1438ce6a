//! The pause that a response asks of its client.

use super::date::{SECOND_MS, duration_ms, ends_with_weekday, http_date_ms, rfc_3339_ms, scaled};
use super::header::trim;
use super::vendors::{BUCKETS, Bucket, GITHUB, Unit, WINDOWS};
use crate::error::Field;

/// The default for the longest pause of a paced client: one hour.
pub const DEFAULT_MAX_PAUSE_MS: u64 = 3_600_000;

const BLANKS: &[u8] = b" \t";

/// Returns how many milliseconds a client should send nothing after this response, or 0.
///
/// `headers` are the response's names and values. `now_ms` is the Unix time, which is used only if there is no `Date`
/// header. The result is at most `max_pause_ms`, and at most 366 days, so it is a valid length for a block unless it is
/// 0. Unreadable values are ignored, and the first of these rules that applies decides:
///
/// 1. Status 403, 429, 503 or 529 with `retry-after-ms`, or with `Retry-After` in seconds or as a date: that long. A
///    `Retry-After` from 10^9 on is in Unix seconds, and from 10^12 on in Unix milliseconds. Such a time is ignored unless it
///    is in the future.
/// 2. A response from a cache (`Age` above 0) that is not a 429: no pause.
/// 3. An exhausted token bucket of OpenAI, Groq or Anthropic: a tenth of its reset, between 1 and 6 seconds, or the time
///    for one permit if that is longer. It is at most the reset.
/// 4. An exhausted window in `RateLimit`, `RateLimit-*`, `X-RateLimit-*` or `X-Rate-Limit-*`: its reset. Unless the
///    status is 403 or 429, a reset of up to one second is ignored. A window with a limit of 0 or -1 has no quota,
///    as at Brave Search and Tyk, and is ignored unless it is the only one in a 403 or 429.
/// 5. Status 429: one second, or one minute if the response has GitHub's `X-GitHub-Request-Id`.
///
/// Under rules 3 and 4, a 403 or 429 pauses for at least a second.
///
/// ```
/// # use ratelimit_core::http::{DEFAULT_MAX_PAUSE_MS, pause_ms};
/// assert_eq!(pause_ms(429, &[(b"Retry-After", b"1.5")], 0, DEFAULT_MAX_PAUSE_MS), 1_500);
/// assert_eq!(pause_ms(200, &[(b"RateLimit", b"\"day\";r=0;t=17")], 0, DEFAULT_MAX_PAUSE_MS), 17_000);
/// assert_eq!(pause_ms(200, &[], 0, DEFAULT_MAX_PAUSE_MS), 0);
/// ```
#[must_use]
pub fn pause_ms(status: u16, headers: &[(&[u8], &[u8])], now_ms: u64, max_pause_ms: u64) -> u64 {
    pause_with_backoff_ms(status, headers, now_ms, max_pause_ms, SECOND_MS)
}

/// Like [`pause_ms`], for a client that backs off: `backoff_ms`, held between a second and a minute, replaces the second
/// for which a 429 pauses. GitHub's minute grows by the same factor.
#[doc(hidden)]
#[must_use]
pub fn pause_with_backoff_ms(
    status: u16,
    headers: &[(&[u8], &[u8])],
    now_ms: u64,
    max_pause_ms: u64,
    backoff_ms: u64,
) -> u64 {
    let mut response = Response { status, headers, now_ms };
    response.now_ms = response.date_ms("date").unwrap_or(now_ms);
    let least_ms = if status == 429 { backoff_ms.clamp(SECOND_MS, 60 * SECOND_MS) } else { 0 };
    let unstated_ms = if response.lines(GITHUB).next().is_some() { 60 * least_ms } else { least_ms };
    let ms = (response.retry_after_ms())
        .or_else(|| (status != 429 && response.number("age", 1) > Some(0)).then_some(0))
        .or_else(|| Some(BUCKETS.iter().filter_map(|bucket| response.refill_ms(bucket)).max()?.max(least_ms)))
        .or_else(|| response.window_reset_ms())
        .unwrap_or(unstated_ms);
    ms.min(max_pause_ms).min(Field::WindowMs.max())
}

struct Response<'a> {
    status: u16,
    headers: &'a [(&'a [u8], &'a [u8])],
    now_ms: u64,
}

impl Response<'_> {
    fn retry_after_ms(&self) -> Option<u64> {
        if !matches!(self.status, 403 | 429 | 503 | 529) {
            return None;
        }
        if let Some(ms) = self.number("retry-after-ms", 1) {
            return Some(ms);
        }
        match NumericTime::parse(self.values("retry-after").next()?) {
            Some(NumericTime::FromNow { ms }) => Some(ms),
            Some(NumericTime::Unix { at_ms }) if at_ms > self.now_ms => Some(at_ms - self.now_ms),
            Some(NumericTime::Unix { .. }) => None,
            None => Some(self.date_ms("retry-after")?.saturating_sub(self.now_ms)),
        }
    }

    /// Returns how long to let a bucket refill, if it is exhausted. Waiting until it is full idles clients that could
    /// already send, and waiting for a single permit lets them race for it.
    fn refill_ms(&self, bucket: &Bucket) -> Option<u64> {
        let limit = self.number(bucket.limit, 1).unwrap_or(1).max(1);
        let least_useful = match bucket.unit {
            Unit::Requests => 1,
            // A request takes many tokens, so the bucket denies long before it reports 0.
            Unit::Tokens => limit.div_ceil(100),
        };
        if self.number(bucket.remaining, 1)? >= least_useful {
            return None;
        }
        let full_ms = self.reset_ms(self.values(bucket.reset).next()?)?;
        let tenth_ms = full_ms.div_ceil(10).clamp(SECOND_MS, 6 * SECOND_MS);
        let ms = tenth_ms.max(full_ms.div_ceil(limit)).min(full_ms);
        Some(if self.is_denial() { ms.max(SECOND_MS) } else { ms })
    }

    /// Returns the longest reset among the windows that have nothing remaining.
    fn window_reset_ms(&self) -> Option<u64> {
        let items = || self.lines("ratelimit").flat_map(|line| split_outside_quotes(line, b','));
        // Draft 7 has one quota, with an item for each number. Later drafts have an item for each quota.
        let mut members = items().filter_map(|item| split_outside_quotes(item, b';').next());
        let mut longest_ms = exhausted_ms(&mut members, &[b"remaining="], &[b"reset="]);
        for item in items() {
            let mut parameters = split_outside_quotes(item, b';').skip(1);
            longest_ms = longest_ms.max(exhausted_ms(&mut parameters, &[b"a=", b"r="], &[b"w=", b"t="]));
        }
        for [limit, remaining, reset] in &WINDOWS {
            // If a denial has one window, that is the exhausted one, whatever its limit.
            let can_be_unlimited = !self.is_denial() || self.values(remaining).count() > 1;
            let mut limits = self.values(limit);
            for (remaining, reset) in self.values(remaining).zip(self.values(reset)) {
                let is_unlimited = can_be_unlimited && limits.next().is_some_and(means_no_quota);
                if is_zero(remaining) && !is_unlimited {
                    longest_ms = longest_ms.max(self.reset_ms(reset));
                }
            }
        }
        // Servers round these up to seconds, so a reset of one second may be due at once.
        longest_ms.filter(|ms| self.is_denial() || *ms > SECOND_MS).map(|ms| ms.max(SECOND_MS))
    }

    /// Returns whether the status is one that servers send for an exhausted quota.
    fn is_denial(&self) -> bool {
        matches!(self.status, 403 | 429)
    }

    /// Reads a number, a timestamp, an HTTP date, or a duration.
    fn reset_ms(&self, text: &[u8]) -> Option<u64> {
        let at_ms = match NumericTime::parse(text) {
            Some(NumericTime::FromNow { ms }) => return Some(ms),
            Some(NumericTime::Unix { at_ms }) => Some(at_ms),
            None => rfc_3339_ms(text).or_else(|| http_date_ms(text)),
        };
        at_ms.map(|at_ms| at_ms.saturating_sub(self.now_ms)).or_else(|| duration_ms(text))
    }

    fn number(&self, name: &str, unit: u64) -> Option<u64> {
        scaled(self.values(name).next()?, unit)
    }

    fn date_ms(&self, name: &str) -> Option<u64> {
        http_date_ms(self.lines(name).next()?)
    }

    fn values(&self, name: &str) -> impl Iterator<Item = &[u8]> {
        self.lines(name).flat_map(split_outside_dates).map(|value| trim(value, BLANKS))
    }

    fn lines(&self, name: &str) -> impl Iterator<Item = &[u8]> {
        self.headers.iter().filter(|(own, _)| own.eq_ignore_ascii_case(name.as_bytes())).map(|(_, value)| *value)
    }
}

/// A time in a header that is only a number. Servers disagree on its meaning, so its size decides.
enum NumericTime {
    FromNow { ms: u64 },
    Unix { at_ms: u64 },
}

impl NumericTime {
    /// Reads seconds from now, Unix seconds from 10^9, and Unix milliseconds from 10^12.
    fn parse(text: &[u8]) -> Option<NumericTime> {
        Some(match scaled(text, SECOND_MS)? {
            ms @ ..1_000_000_000_000 => NumericTime::FromNow { ms },
            at_ms @ ..1_000_000_000_000_000 => NumericTime::Unix { at_ms },
            _ => NumericTime::Unix { at_ms: scaled(text, 1)? },
        })
    }
}

/// Reads the `name=value` pairs of one quota in `RateLimit`, and returns its reset if it has nothing remaining.
fn exhausted_ms(pairs: &mut dyn Iterator<Item = &[u8]>, remaining: &[&[u8]], reset: &[&[u8]]) -> Option<u64> {
    let (mut is_exhausted, mut reset_ms) = (false, None);
    for pair in pairs {
        let value = |names: &[&[u8]]| names.iter().find_map(|name| trim(pair, BLANKS).strip_prefix(*name));
        is_exhausted |= value(remaining).is_some_and(is_zero);
        reset_ms = reset_ms.max(value(reset).and_then(|text| scaled(text, SECOND_MS)));
    }
    reset_ms.filter(|_| is_exhausted)
}

/// Splits a list at its commas, except the one after the weekday of an HTTP date.
fn split_outside_dates(line: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut position = 0;
    line.split(move |&byte| {
        let before = &line[..position];
        position += 1;
        byte == b',' && !ends_with_weekday(before)
    })
}

fn split_outside_quotes(text: &[u8], separator: u8) -> impl Iterator<Item = &[u8]> {
    let (mut is_quoted, mut is_escaped) = (false, false);
    text.split(move |&byte| {
        is_quoted ^= byte == b'"' && !is_escaped;
        is_escaped = is_quoted && byte == b'\\' && !is_escaped;
        !is_quoted && byte == separator
    })
}

fn means_no_quota(limit: &[u8]) -> bool {
    is_zero(limit) || limit == b"-1"
}

fn is_zero(text: &[u8]) -> bool {
    scaled(text, 1) == Some(0)
}
