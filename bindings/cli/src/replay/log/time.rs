//! Reads times as logs write them.

use super::{Fault, dates};
use crate::calendar;
use crate::text::printable;
use jiff::civil::Time;
use jiff::fmt::strtime::{self, BrokenDownTime};
use jiff::tz::Offset;
use memchr::memchr;

/// A number below this, the start of 1980, is more likely a duration than a time.
const SMALL_MS: u64 = 315_532_800_000;
/// The end of 2200. A number that would fall later is not a Unix time.
const END_MS: u64 = 7_289_654_400_000;

const NO_TIME: Fault =
    Fault::Rule("the time is not like 2015-05-17T10:05:03Z, 17/May/2015:10:05:03 +0000 or 1431857103");

/// Apache and nginx. HAProxy adds the decimals.
const COMMON: &str = "%d/%b/%Y:%T%.f";
/// The length of `20260304150503`.
const COMPACT_LENGTH: usize = 14;

/// Reads the time of a common log, `17/May/2015:10:05:03 +0000`. Most lines have the same second as the line before, or
/// at least the same day and zone.
#[derive(Clone, Debug)]
pub(super) struct CommonTime {
    text: [u8; 26],
    unix_ms: u64,
    /// The start of that day in that zone, unless the text has another form.
    midnight_ms: Option<u64>,
}

impl CommonTime {
    pub(super) fn new() -> CommonTime {
        CommonTime { text: *b"01/Jan/1970:00:00:00 +0000", unix_ms: 0, midnight_ms: Some(0) }
    }

    /// Reads a time that is the whole of `text`.
    pub(super) fn read(&mut self, text: &[u8]) -> Result<u64, Fault> {
        if text == self.text {
            return Ok(self.unix_ms);
        }
        let Ok(text) = text.try_into() else { return any(text) };
        let clock_ms = ms_of_day(&text);
        let is_same_day = text[..12] == self.text[..12] && text[20..] == self.text[20..];
        let unix_ms = match (self.midnight_ms, clock_ms) {
            (Some(midnight_ms), Some(clock_ms)) if is_same_day => midnight_ms + clock_ms,
            _ => any(&text)?,
        };
        *self = CommonTime { text, unix_ms, midnight_ms: clock_ms.and_then(|clock_ms| unix_ms.checked_sub(clock_ms)) };
        Ok(unix_ms)
    }
}

/// Reads the `10:05:03` of a common log's time.
fn ms_of_day(text: &[u8; 26]) -> Option<u64> {
    let clock = strtime::parse("%H:%M:%S", text[11..20].strip_prefix(b":")?).ok()?.to_time().ok()?;
    clock.duration_since(Time::midnight()).as_millis().try_into().ok()
}

/// Reads the first of several times, and returns it with its text. A `ctime` has no zone, so it is only a fallback. A
/// small number is the last resort.
pub(super) fn first<T: AsRef<[u8]>>(texts: impl Iterator<Item = T>) -> Result<(u64, T), Fault> {
    let (mut fallback, mut fault) = (None, Fault::NoTime);
    for text in texts {
        match any(text.as_ref()) {
            Ok(ms) if is_likely(ms) => return Ok((ms, text)),
            Ok(ms) => fallback = fallback.or(Some((ms, text))),
            Err(error) => match dates::ctime(text.as_ref()) {
                Some(ms) => fallback = Some((ms, text)),
                None => fault = error,
            },
        }
    }
    fallback.ok_or(fault)
}

/// Returns whether a time is written more precisely than in whole seconds.
pub(super) fn has_fraction(text: &[u8]) -> bool {
    let has_decimals = text.windows(2).any(|pair| matches!(pair, [b'.' | b',', b'0'..=b'9']));
    if compact(text).is_some() {
        return text.len() > COMPACT_LENGTH;
    }
    has_decimals || digits(text).is_some_and(|number| number >= 100_000_000_000)
}

/// Returns whether a time is more likely a time than a duration or a count.
pub(super) fn is_likely(unix_ms: u64) -> bool {
    unix_ms >= SMALL_MS
}

/// Reads a time in any known form: RFC 3339 and similar ones, one with the name of its month, a number since 1970,
/// or a compact date. Without a zone it is UTC.
pub(super) fn any(text: &[u8]) -> Result<u64, Fault> {
    let unix_ms = match format_of(text) {
        Some(format) => formatted(format, text),
        None => match since_1970(text) {
            Some(unix_ms @ ..END_MS) => Some(unix_ms),
            Some(_) => Some(compact(text).ok_or_else(|| after_2200(text))?),
            None => None,
        },
    };
    unix_ms.or_else(|| dates::with_month_name(text)).ok_or(NO_TIME)
}

#[cold]
fn after_2200(text: &[u8]) -> Fault {
    Fault::Message(format!(
        "the time is \"{}\", which as Unix time is after the year 2200; it must be like 1431857103 or 20150517100503",
        printable(text)
    ))
}

/// Reads a date without separators, `20260304150503`. Further digits are decimals, with or without a point.
fn compact(text: &[u8]) -> Option<u64> {
    // Many Unix times in microseconds and nanoseconds begin like a date.
    since_1970(text).filter(|unix_ms| *unix_ms >= END_MS)?;
    let (date, rest) = text.split_at_checked(COMPACT_LENGTH)?;
    let ms = if rest.is_empty() { 0 } else { thousandths(rest.strip_prefix(b".").unwrap_or(rest))? };
    let unix_ms = formatted("%Y%m%d%H%M%S", date)? + u64::from(ms);
    (unix_ms < END_MS).then_some(unix_ms)
}

/// Chooses the format of a server's time by its punctuation. Trying each in turn would be slow, because jiff allocates
/// its errors. Python's `logging` has the comma, and Go's `log` the slashes.
fn format_of(text: &[u8]) -> Option<&'static str> {
    let has_comma = text.get(19) == Some(&b',');
    Some(match (text.first_chunk::<11>()?, has_comma) {
        ([_, _, b'/', _, _, _, b'/', ..], _) => COMMON,
        ([_, _, _, _, b'-', .., b'T'], false) => "%FT%T%.f",
        ([_, _, _, _, b'-', .., b'T'], true) => "%FT%T,%f",
        ([_, _, _, _, b'-', .., b't'], _) => "%Ft%T%.f",
        ([_, _, _, _, b'-', .., b' '], false) => "%F %T%.f",
        ([_, _, _, _, b'-', .., b' '], true) => "%F %T,%f",
        ([_, _, _, _, b'/', .., b' '], false) => "%Y/%m/%d %T%.f",
        ([_, _, _, _, b'/', .., b' '], true) => "%Y/%m/%d %T,%f",
        _ => return None,
    })
}

/// Returns the length of a time like `17/May/2015:10:05:03 +0000` at the front of a text.
pub(super) fn zoned_length(text: &[u8]) -> Option<usize> {
    let time = text.first_chunk::<26>()?;
    (time[20] == b' ' && formatted(COMMON, time).is_some()).then_some(time.len())
}

fn formatted(format: &str, text: &[u8]) -> Option<u64> {
    let (time, length) = BrokenDownTime::parse_prefix(format, text).ok()?;
    calendar::unix_ms(time.to_datetime().ok()?, zone(&text[length..])?)
}

/// Reads a number since 1970, with or without decimals. The number of digits decides the unit: seconds have up to
/// 11, milliseconds up to 14, microseconds up to 17, nanoseconds more. A number beyond 64 bits saturates.
fn since_1970(text: &[u8]) -> Option<u64> {
    let point = memchr(b'.', text).unwrap_or(text.len());
    let whole = match digits(&text[..point]) {
        Some(whole) => whole,
        None if point > 0 && text[..point].iter().all(u8::is_ascii_digit) => u64::MAX,
        None => return None,
    };
    let ms = if point == text.len() { 0 } else { thousandths(&text[point + 1..])? };
    match whole {
        0..100_000_000_000 => Some(whole * 1000 + u64::from(ms)),
        100_000_000_000..100_000_000_000_000 => Some(whole),
        100_000_000_000_000..100_000_000_000_000_000 => Some(whole / 1000),
        _ => Some(whole / 1_000_000),
    }
}

/// Reads what follows a time: nothing, `Z`, `UTC`, `GMT`, `+0200`, `+02:00` or `+02`.
pub(super) fn zone(text: &[u8]) -> Option<Offset> {
    let text = text.trim_ascii_start();
    let format = match text {
        b"" | b"Z" | b"z" | b"UTC" | b"GMT" => return Some(Offset::UTC),
        [b'+' | b'-', _, _, _, _] => "%z",
        _ => "%:::z",
    };
    strtime::parse(format, text).ok()?.offset()
}

/// Reads decimals as thousandths. Further digits are ignored.
fn thousandths(decimals: &[u8]) -> Option<u32> {
    if decimals.is_empty() || !decimals.iter().all(u8::is_ascii_digit) {
        return None;
    }
    let place = |at: usize| decimals.get(at).map_or(0, |digit| u32::from(digit - b'0'));
    Some(place(0) * 100 + place(1) * 10 + place(2))
}

/// Reads a text of a few digits.
pub(super) fn number(text: &[u8]) -> Option<u32> {
    digits(text).and_then(|value| value.try_into().ok())
}

/// Reads a text of digits.
fn digits(text: &[u8]) -> Option<u64> {
    if text.is_empty() {
        return None;
    }
    text.iter().try_fold(0_u64, |value, byte| {
        let digit = u64::from(byte.wrapping_sub(b'0'));
        if digit > 9 { None } else { value.checked_mul(10)?.checked_add(digit) }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::{prop_assert_eq, proptest};

    const NOON: u64 = 1_431_857_103_000; // 2015-05-17 10:05:03 UTC

    #[test]
    fn a_common_time_is_read_in_its_zone() {
        let mut time = CommonTime::new();
        for (text, ms) in [
            ("17/May/2015:10:05:03 +0000", NOON),
            ("17/May/2015:12:05:03 +0200", NOON),
            ("17/May/2015:04:35:03 -0530", NOON),
            ("17/may/2015:10:05:04 +0000", NOON + 1000),
            ("17/May/2015:10:05:03.250", NOON + 250),
            ("01/Jan/1970:00:00:00 +0000", 0),
            ("31/Dec/9999:23:59:59 +0000", 253_402_300_799_000),
        ] {
            assert_eq!(time.read(text.as_bytes()).ok(), Some(ms), "{text}");
            assert_eq!(time.read(text.as_bytes()).ok(), Some(ms), "{text}, remembered");
        }
    }

    proptest! {
        #[test]
        fn a_time_is_the_same_after_any_other(
            times in vec("(17|18)/May/2015:[0-2][0-9]:[0-6][0-9]:[0-6][0-9] [+-]0[01]00", 9),
        ) {
            let mut time = CommonTime::new();
            for text in times {
                prop_assert_eq!(time.read(text.as_bytes()).ok(), any(text.as_bytes()).ok(), "{}", text);
            }
        }
    }

    #[test]
    fn text_that_is_not_a_common_time_is_refused_and_not_kept() {
        let mut time = CommonTime::new();
        for text in [
            "",
            "17/May/2015:10:05",
            "17/May/2015:10:05:03 +00000",
            "17/Mai/2015:10:05:03 +0000",
            "32/May/2015:10:05:03 +0000",
            "17/May/2015:25:05:03 +0000",
            "17/May/2015_10:05:03 +0000",
            "1x/May/2015:10:05:03 +0000",
            "17/May/1969:10:05:03 +0000",
            "17/May/2015:10:05:03 *0000",
            "17/May/2015:10:05:03 +0060",
        ] {
            assert!(time.read(text.as_bytes()).is_err(), "{text}");
            assert!(time.read(text.as_bytes()).is_err(), "{text}, again");
        }
        assert_eq!(time.read(b"17/May/2015:10:05:03 +0000").ok(), Some(NOON));
    }

    #[test]
    fn a_time_is_read_in_each_of_its_forms() {
        for (text, ms) in [
            ("2015-05-17T10:05:03Z", NOON),
            ("2015-05-17 10:05:03", NOON),
            ("2015-05-17t10:05:03.000z", NOON),
            ("2015-05-17T12:05:03.5+02:00", NOON + 500),
            ("2015-05-17T12:05:03,123456789+0200", NOON + 123),
            ("2015-05-17T09:05:03-01", NOON),
            ("2015/05/17 10:05:03", NOON),
            ("2015-05-17 12:05:03 +0200", NOON),
            ("2015-05-17 10:05:03 UTC", NOON),
            ("2015-05-17 10:05:03,250", NOON + 250),
            ("2015/05/17 10:05:03,250", NOON + 250),
            ("17/May/2015:10:05:03 +0000", NOON),
            ("Sun, 17 May 2015 10:05:03 GMT", NOON),
            ("May 17, 2015 12:05:03,5\u{202f}pm +02:00", NOON + 500),
            ("2024-02-29T00:00:00Z", 1_709_164_800_000),
            // A leap second is read as the second before it.
            ("2016-12-31T23:59:60Z", 1_483_228_799_000),
            ("1969-12-31T23:59:00-00:01", 0),
            ("1431857103", NOON),
            ("1431857103.25", NOON + 250),
            ("1431857103.9999", NOON + 999),
            ("1431857103250", NOON + 250),
            ("1431857103250999", NOON + 250),
            ("1431857103250999999", NOON + 250),
            ("0", 0),
            ("7289654399", END_MS - 1000),
            ("20150517100503", NOON),
            ("20150517100503.25", NOON + 250),
            ("20150517100503250", NOON + 250),
            ("20150517100503250999", NOON + 250),
            ("20150517100503250999999", NOON + 250),
            // Microseconds of 2033, although they begin like a date.
            ("2015051710050325", 2_015_051_710_050),
        ] {
            assert_eq!(any(text.as_bytes()).ok(), Some(ms), "{text}");
        }
    }

    #[test]
    fn a_number_after_2200_that_is_no_date_is_refused_with_the_cause() {
        for text in ["7289654400", "7289654400000", "20151317100503", "20150230100503250", "99990517100503"] {
            let fault = any(text.as_bytes()).unwrap_err().to_string();
            assert!(fault.contains(text) && fault.contains("after the year 2200"), "{fault}");
        }
    }

    #[test]
    fn a_compact_date_has_a_fraction_only_after_its_seconds() {
        let texts = ["20150517100503", "20150517100503250", "20150517100503.2", "1431857103250"];
        assert_eq!(texts.map(|text| has_fraction(text.as_bytes())), [false, true, true, true]);
    }

    #[test]
    fn text_that_is_not_a_time_is_refused() {
        for text in [
            "",
            "-1",
            "1e9",
            ".5",
            "1431857103.",
            "1431857103.5.5",
            "2015-05-17",
            "2015-05-17T10:05",
            "2015-05-17T10:05:03.Z",
            "2015-05-17T10:05:03 CET",
            "2015-13-17T10:05:03Z",
            "2023-02-29T10:05:03Z",
            "2015-05-17T24:00:00Z",
            "1969-12-31T23:59:59Z",
            "1970-01-01T00:00:00+00:01",
            "99999999999999999999999",
            "yesterday",
            "2015",
        ] {
            let read = any(text.as_bytes()).ok();
            if text == "2015" {
                assert_eq!(read, Some(2_015_000), "a bare number is seconds");
            } else {
                assert_eq!(read, None, "{text}");
            }
        }
    }
}
