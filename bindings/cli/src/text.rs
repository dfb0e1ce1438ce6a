//! Formats numbers, durations and log text for display.

use indicatif::{DecimalBytes, HumanCount};
use std::borrow::Cow;

/// Returns a number with commas between thousands.
pub(crate) fn grouped(number: u64) -> String {
    HumanCount(number).to_string()
}

/// Returns a number with its noun, as in `2 lines`.
pub(crate) fn counted(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", grouped(number), if number == 1 { "" } else { "s" })
}

/// Returns a part in percent. It is rounded down, so only the whole is 100.0 %.
pub(crate) fn percent(part: u64, whole: u64) -> String {
    let tenths = u128::from(part) * 1000 / u128::from(whole.max(1));
    format!("{}.{} %", tenths / 10, tenths % 10)
}

/// Returns a duration in its two largest units, rounded down: `1 h 30 min`, `2.5 s`.
pub(crate) fn span(ms: u64) -> String {
    const UNITS: [(u64, &str); 4] = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "min"), (1000, "s")];
    if ms < 1000 {
        return format!("{ms} ms");
    }
    if ms < 60_000 {
        let decimals = format!(".{:03}", ms % 1000);
        return format!("{}{} s", ms / 1000, decimals.trim_end_matches('0').trim_end_matches('.'));
    }
    let largest = UNITS.iter().position(|&(length, _)| ms >= length).unwrap_or(0);
    let (length, unit) = UNITS[largest];
    let whole = format!("{} {unit}", ms / length);
    match UNITS.get(largest + 1).map(|&(length, unit)| (ms % UNITS[largest].0 / length, unit)) {
        None | Some((0, _)) => whole,
        Some((rest, unit)) => format!("{whole} {rest} {unit}"),
    }
}

/// Returns a size in its largest unit, as in `13.00 MB`.
pub(crate) fn bytes(count: u64) -> String {
    DecimalBytes(count).to_string()
}

/// Returns the first names of a list.
pub(crate) fn list(names: &[String]) -> String {
    const MOST: usize = 12;
    let mut text: Vec<String> = names.iter().take(MOST).map(|name| printable(name.as_bytes())).collect();
    text.extend((names.len() > MOST).then(|| "...".to_owned()));
    text.join(", ")
}

/// Returns bytes as text on one line. Characters that could control a terminal are escaped.
pub(crate) fn printable(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for letter in String::from_utf8_lossy(bytes).chars() {
        if controls_terminal(letter) {
            text.extend(letter.escape_default());
        } else {
            text.push(letter);
        }
    }
    text
}

/// Removes a terminal's escape sequences.
pub(crate) fn without_colours(line: &[u8]) -> Cow<'_, [u8]> {
    match memchr::memchr(0x1b, line) {
        Some(_) => Cow::Owned(anstream::adapter::strip_bytes(line).into_vec()),
        None => Cow::Borrowed(line),
    }
}

/// Returns whether a character can move the cursor or reorder a line.
pub(crate) fn controls_terminal(letter: char) -> bool {
    letter.is_control() || matches!(letter, '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_have_commas_between_thousands() {
        for (number, text) in [(0, "0"), (999, "999"), (1000, "1,000"), (1_234_567, "1,234,567")] {
            assert_eq!(grouped(number), text);
        }
        assert_eq!([0, 1, 1000].map(|number| counted(number, "line")), ["0 lines", "1 line", "1,000 lines"]);
    }

    #[test]
    fn a_part_is_rounded_down_so_that_nearly_all_is_not_all() {
        for (part, whole, text) in [(0, 0, "0.0 %"), (1, 3, "33.3 %"), (9999, 10_000, "99.9 %"), (7, 7, "100.0 %")] {
            assert_eq!(percent(part, whole), text);
        }
        assert_eq!(percent(u64::MAX, u64::MAX), "100.0 %");
    }

    #[test]
    fn a_span_has_its_two_largest_units() {
        for (ms, text) in [
            (0, "0 ms"),
            (999, "999 ms"),
            (1000, "1 s"),
            (2500, "2.5 s"),
            (59_999, "59.999 s"),
            (60_000, "1 min"),
            (61_500, "1 min 1 s"),
            (3_600_000, "1 h"),
            (5_400_000, "1 h 30 min"),
            (90_000_000, "1 d 1 h"),
            (86_400_000 * 366, "366 d"),
        ] {
            assert_eq!(span(ms), text);
        }
    }

    #[test]
    fn bytes_cannot_control_a_terminal() {
        assert_eq!(printable("a\u{1b}[2J\r\n\té\u{202e}b\u{9b}".as_bytes()), "a\\u{1b}[2J\\r\\n\\té\\u{202e}b\\u{9b}");
        assert_eq!(printable(b"a\xffb"), "a\u{fffd}b");
    }
}
