//! HTTP dates, in the three forms of RFC 9110, section 5.6.7.

use crate::policy::leap_days;

const MONTHS: [&[u8; 3]; 12] =
    [b"Jan", b"Feb", b"Mar", b"Apr", b"May", b"Jun", b"Jul", b"Aug", b"Sep", b"Oct", b"Nov", b"Dec"];
/// Days from the start of year 1 to 1970.
const DAYS_BEFORE_EPOCH: u64 = 719_162;

/// Returns the Unix time of the date that `line` starts with. A date before 1970 is 0.
///
/// The rest of the line is ignored, because some clients join repeated headers with commas.
pub(super) fn unix_ms(line: &[u8]) -> Option<u64> {
    let mut split = line.split(|byte| b" \t,:-".contains(byte)).filter(|word| !word.is_empty());
    let words: [&[u8]; 8] = core::array::from_fn(|_| split.next().unwrap_or_default());
    let ([_, day, month, year, hour, minute, second, b"GMT" | b"UTC"]
    | [_, month @ [b'A'..=b'Z', ..], day, hour, minute, second, year, _]) = words
    else {
        return None;
    };
    let year = match (year.len(), digits(year, 4)?) {
        (2, year @ ..70) => 2000 + year,
        (2, year) => 1900 + year,
        (4, year @ 1..) => year,
        _ => return None,
    };
    let lengths = [31, 28 + u64::from(leap_days(year.try_into().ok()?)), 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
    let month = MONTHS.iter().position(|name| *name == month)?;
    let (day, hour, minute, second) = (digits(day, 2)?, digits(hour, 2)?, digits(minute, 2)?, digits(second, 2)?);
    // Second 60 is a leap second.
    if day == 0 || day > lengths[month] || hour > 23 || minute > 59 || second > 60 {
        return None;
    }
    let years = year - 1;
    let days = years * 365 + years / 4 - years / 100 + years / 400 + lengths[..month].iter().sum::<u64>() + day - 1;
    let seconds = ((days * 24 + hour) * 60 + minute) * 60 + second;
    Some(seconds.saturating_sub(DAYS_BEFORE_EPOCH * 86_400) * 1000)
}

fn digits(word: &[u8], longest: usize) -> Option<u64> {
    let is_number = (1..=longest).contains(&word.len()) && word.iter().all(u8::is_ascii_digit);
    is_number.then(|| word.iter().fold(0, |number, digit| number * 10 + u64::from(digit - b'0')))
}
