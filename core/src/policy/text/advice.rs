//! The "expected ..." part of policy syntax errors, with hints for common mistakes.
//!
//! Each function receives the input from the unexpected token onwards.

/// The rest begins where a limit should.
pub(super) fn limit(rest: &str, text: &str) -> &'static str {
    if text.trim_ascii().is_empty() {
        "a limit such as 100/minute, but the text is empty"
    } else if rest.starts_with('-') {
        "a number from 0 to 4294967295, without a sign"
    } else if starts_with_word(rest, "token") {
        "fixed, sliding, bucket or a number; write \"bucket 5/minute\", without \"token\""
    } else {
        "fixed, sliding, bucket or a number"
    }
}

/// The rest follows `fixed`, `sliding` or `bucket`.
pub(super) fn number(rest: &str) -> &'static str {
    if starts_with_word(rest.trim_start_matches(['-', '_']), "window") {
        "a number; write \"sliding 5/minute\" or \"fixed 5/minute\", without \"window\""
    } else {
        "a number"
    }
}

/// The rest follows the number of a limit. `sum` tells whether a bucket's second number can follow.
pub(super) fn per(rest: &str, sum: bool) -> &'static str {
    if rest.is_empty() && !sum {
        "'/' or 'per' and a time, such as 100/minute"
    } else if rest.starts_with('.') {
        "a whole number; for one every 2 seconds write 1/2s"
    } else if rest.starts_with([',', '_', '\'']) || starts_with_word(rest, "k") {
        "'/' or 'per'; a number has digits only, such as 1000/hour"
    } else if sum {
        "'/', 'per' or '+'"
    } else if rest.starts_with(|first: char| first.is_ascii_alphabetic()) {
        "'/' or 'per' right after the number, such as 5/minute or 5 per minute"
    } else {
        "'/' or 'per'"
    }
}

/// The rest follows `/` or `per`, or the `count` after it if there is one.
pub(super) fn unit(rest: &str, count: Option<u64>, is_fixed: bool) -> &'static str {
    let is_month = starts_with_word(rest, "month") || starts_with_word(rest, "months");
    let is_year = starts_with_word(rest, "year") || starts_with_word(rest, "years");
    if starts_with_word(rest, "week") || starts_with_word(rest, "weeks") {
        "a unit: ms, s, m, h or d; for 2 weeks write 14d"
    } else if is_month && is_fixed {
        "a unit: ms, s, m, h or d; a window can be one calendar month, but for 2 months write 60d"
    } else if is_year && is_fixed {
        "a unit: ms, s, m, h or d; a window is at most one calendar year"
    } else if is_month {
        "a unit: ms, s, m, h or d; only a fixed window follows the calendar, so write 30d"
    } else if is_year {
        "a unit: ms, s, m, h or d; only a fixed window follows the calendar, so write 365d"
    } else if count.is_none() && is_fixed {
        "a number or a unit: ms, s, m, h or d; for a calendar window write week, month or year"
    } else if count.is_none() {
        "a number or a unit: ms, s, m, h or d"
    } else if rest.is_empty() {
        "a unit: ms, s, m, h or d; for 60 seconds write 60s"
    } else if count == Some(1) && is_fixed {
        "a unit: ms, s, m, h or d; for a calendar window write week, month or year"
    } else {
        "a unit: ms, s, m, h or d"
    }
}

/// The rest follows a whole limit.
pub(super) fn end(rest: &str) -> &'static str {
    if rest.starts_with('/') || starts_with_word(rest, "per") {
        "';' or the end; give an address or a user as the key, not in the limit"
    } else if starts_with_word(rest, "from") {
        "';' or the end; 'from' goes right after a fixed window's week or month"
    } else if starts_with_word(rest, "in") {
        "';' or the end; 'in' goes once after a fixed window's day, week, month or year"
    } else if starts_with_word(rest, "by") {
        "';' or the end; 'by' goes once after a sliding window, such as sliding 1000/day by minute"
    } else if rest.starts_with(['&', '|'])
        || starts_with_word(rest, "and")
        || rest.starts_with(|first: char| first.is_ascii_digit())
    {
        "';' between limits, such as 5/minute; 100/hour"
    } else {
        "';' or the end"
    }
}

/// Tells whether the first run of letters is this word, in any case.
fn starts_with_word(rest: &str, word: &str) -> bool {
    let end = rest.find(|letter: char| !letter.is_ascii_alphabetic()).unwrap_or(rest.len());
    rest.get(..end).is_some_and(|first| first.eq_ignore_ascii_case(word))
}
