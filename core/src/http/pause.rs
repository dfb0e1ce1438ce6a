//! The pause that a response asks of its client.

use super::date::unix_ms;
use super::header::{split_once, trim};
use crate::error::Field;

/// The default for the longest pause of a paced client: one hour.
pub const DEFAULT_MAX_PAUSE_MS: u64 = 3_600_000;

const SECOND_MS: u64 = 1_000;
const BLANKS: &[u8] = b" \t";

/// Returns how many milliseconds a client should send nothing after this response, or 0.
///
/// `headers` are the response's names and values. `now_ms` is the Unix time, which is used only if there is no `Date`
/// header. The result is at most `max_pause_ms`, and at most 366 days, so it is a valid length for a block unless it is
/// 0. Unreadable values are ignored, and the first of these rules that applies decides:
///
/// 1. Status 403, 429 or 503 with `retry-after-ms`, or with `Retry-After` in seconds or as a date.
/// 2. The longest reset of an exhausted quota: `RateLimit` items with `a` or `r` = 0, `[X-]RateLimit-Remaining: 0` with
///    `-Reset`, or OpenAI's `x-ratelimit-remaining-*: 0` with `x-ratelimit-reset-*`. Unless the status is 429, a reset
///    of up to one second is ignored in the first two forms, and OpenAI's reset for requests is cut to a tenth.
/// 3. Status 429: one second.
///
/// ```
/// use ratelimit_core::http::{DEFAULT_MAX_PAUSE_MS, pause_ms};
///
/// assert_eq!(pause_ms(429, &[(b"Retry-After", b"1.5")], 0, DEFAULT_MAX_PAUSE_MS), 1_500);
/// assert_eq!(pause_ms(200, &[(b"RateLimit", b"\"day\";r=0;t=17")], 0, DEFAULT_MAX_PAUSE_MS), 17_000);
/// assert_eq!(pause_ms(200, &[], 0, DEFAULT_MAX_PAUSE_MS), 0);
/// ```
#[must_use]
pub fn pause_ms(status: u16, headers: &[(&[u8], &[u8])], now_ms: u64, max_pause_ms: u64) -> u64 {
    let mut response = Response { status, headers, now_ms };
    response.now_ms = response.date_ms("date").unwrap_or(now_ms);
    let without_headers = if status == 429 { SECOND_MS } else { 0 };
    let ms = response.retry_after_ms().or_else(|| response.longest_reset_ms()).unwrap_or(without_headers);
    ms.min(max_pause_ms).min(Field::WindowMs.max())
}

struct Response<'a> {
    status: u16,
    headers: &'a [(&'a [u8], &'a [u8])],
    now_ms: u64,
}

impl Response<'_> {
    fn retry_after_ms(&self) -> Option<u64> {
        if !matches!(self.status, 403 | 429 | 503) {
            return None;
        }
        self.number("retry-after-ms", 1)
            .or_else(|| self.number("retry-after", SECOND_MS))
            .or_else(|| Some(self.date_ms("retry-after")?.saturating_sub(self.now_ms)))
    }

    fn longest_reset_ms(&self) -> Option<u64> {
        let items = self.lines("ratelimit").flat_map(|line| split_outside_quotes(line, b','));
        let legacy_ms = |text: &[u8]| self.legacy_reset_ms(text);
        // Servers round these up to seconds, so a reset of one second may be due at once.
        let rounded = (items.filter_map(item_reset_ms).max())
            .max(self.exhausted("ratelimit-remaining", "ratelimit-reset", &legacy_ms))
            .max(self.exhausted("x-ratelimit-remaining", "x-ratelimit-reset", &legacy_ms))
            .filter(|ms| self.status == 429 || *ms > SECOND_MS);
        let requests = self.exhausted("x-ratelimit-remaining-requests", "x-ratelimit-reset-requests", &duration_ms);
        let tokens = self.exhausted("x-ratelimit-remaining-tokens", "x-ratelimit-reset-tokens", &duration_ms);
        let project =
            self.exhausted("x-ratelimit-remaining-project-tokens", "x-ratelimit-reset-project-tokens", &duration_ms);
        rounded.max(requests.map(|ms| self.until_some_requests_ms(ms))).max(tokens).max(project)
    }

    /// OpenAI's reset is the time until the whole quota is back. Waiting that long idles clients that could already
    /// send, and waiting for a single request lets them race for it. So they wait for a tenth of the quota.
    fn until_some_requests_ms(&self, reset_ms: u64) -> u64 {
        const SHORTEST_MS: u64 = 500;
        let is_divisible = self.status != 429 && self.number("x-ratelimit-limit-requests", 1) >= Some(10);
        if is_divisible { reset_ms.div_ceil(10).max(SHORTEST_MS).min(reset_ms) } else { reset_ms }
    }

    /// Reads seconds from now, Unix seconds from 10^9, or Unix milliseconds from 10^12.
    fn legacy_reset_ms(&self, text: &[u8]) -> Option<u64> {
        Some(match scaled(text, SECOND_MS)? {
            ms @ ..1_000_000_000_000 => ms,
            ms @ ..1_000_000_000_000_000 => ms.saturating_sub(self.now_ms),
            _ => scaled(text, 1)?.saturating_sub(self.now_ms),
        })
    }

    /// Returns the longest reset among the quotas of a pair of headers that have nothing remaining.
    fn exhausted(&self, remaining: &str, reset: &str, read_ms: &dyn Fn(&[u8]) -> Option<u64>) -> Option<u64> {
        let quotas = self.values(remaining).zip(self.values(reset));
        quotas.filter(|(remaining, _)| is_zero(remaining)).filter_map(|(_, reset)| read_ms(reset)).max()
    }

    fn number(&self, name: &str, unit: u64) -> Option<u64> {
        scaled(self.values(name).next()?, unit)
    }

    fn date_ms(&self, name: &str) -> Option<u64> {
        unix_ms(self.lines(name).next()?)
    }

    fn values(&self, name: &str) -> impl Iterator<Item = &[u8]> {
        self.lines(name).flat_map(|line| line.split(|byte| *byte == b',')).map(|value| trim(value, BLANKS))
    }

    fn lines(&self, name: &str) -> impl Iterator<Item = &[u8]> {
        self.headers.iter().filter(|(own, _)| own.eq_ignore_ascii_case(name.as_bytes())).map(|(_, value)| *value)
    }
}

/// Returns the reset of a `RateLimit` item, if it has nothing remaining.
fn item_reset_ms(item: &[u8]) -> Option<u64> {
    let (mut is_exhausted, mut reset_ms) = (false, None);
    for parameter in split_outside_quotes(item, b';').skip(1) {
        match split_once(trim(parameter, BLANKS), b'=') {
            Some((b"a" | b"r", value)) => is_exhausted |= is_zero(value),
            Some((b"w" | b"t", value)) => reset_ms = reset_ms.max(scaled(value, SECOND_MS)),
            _ => {}
        }
    }
    reset_ms.filter(|_| is_exhausted)
}

fn split_outside_quotes(text: &[u8], separator: u8) -> impl Iterator<Item = &[u8]> {
    let (mut is_quoted, mut is_escaped) = (false, false);
    text.split(move |&byte| {
        is_quoted ^= byte == b'"' && !is_escaped;
        is_escaped = is_quoted && byte == b'\\' && !is_escaped;
        !is_quoted && byte == separator
    })
}

/// Reads a duration such as `6m0s` or `20ms`, or plain seconds.
fn duration_ms(mut text: &[u8]) -> Option<u64> {
    if !text.last()?.is_ascii_lowercase() {
        return scaled(text, SECOND_MS);
    }
    let mut total_ms = 0_u64;
    while !text.is_empty() {
        let (number, rest) = text.split_at(text.iter().position(u8::is_ascii_lowercase)?);
        let (unit_ms, rest) = match rest {
            [b'm', b's', rest @ ..] => (1, rest),
            [b's', rest @ ..] => (SECOND_MS, rest),
            [b'm', rest @ ..] => (60 * SECOND_MS, rest),
            [b'h', rest @ ..] => (3_600 * SECOND_MS, rest),
            _ => return None,
        };
        (total_ms, text) = (total_ms.saturating_add(scaled(number, unit_ms)?), rest);
    }
    Some(total_ms)
}

fn is_zero(text: &[u8]) -> bool {
    scaled(text, 1) == Some(0)
}

/// Multiplies a decimal number such as `1.5` by `unit`. It rounds up, and saturates.
fn scaled(text: &[u8], unit: u64) -> Option<u64> {
    let (whole, fraction) = split_once(text, b'.').unwrap_or((text, b"0"));
    if [whole, fraction].iter().any(|part| part.is_empty() || !part.iter().all(u8::is_ascii_digit)) {
        return None;
    }
    let times_unit = |digit: &u8| u64::from(digit - b'0') * unit;
    let whole = whole.iter().fold(0_u64, |sum, digit| sum.saturating_mul(10).saturating_add(times_unit(digit)));
    Some(whole.saturating_add(fraction.iter().rfold(0, |sum, digit| (sum + times_unit(digit)).div_ceil(10))))
}
