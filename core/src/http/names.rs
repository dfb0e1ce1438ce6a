//! Distinct names for the policies of one response.

use crate::decimal::Decimal;
use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;

/// Makes quoted names distinct: a name that an earlier policy has gets `-N` before its closing quote, with the lowest N
/// from 2 on that no earlier policy has. Upper and lower case count as the same (draft -12, section 2.1).
pub(super) fn distinct<'a>(quoted: impl Iterator<Item = &'a str>) -> Vec<Cow<'a, str>> {
    let mut shown: Vec<Cow<'a, str>> = Vec::with_capacity(quoted.size_hint().0);
    for name in quoted {
        let is_used = |name: &str| shown.iter().any(|other| other.eq_ignore_ascii_case(name));
        let mut whole = Cow::Borrowed(name);
        let mut number = 1;
        while is_used(&whole) {
            number += 1;
            let open = name.trim_suffix('"');
            whole = Cow::Owned([open, "-", Decimal::of(number).as_str(), "\""].concat());
        }
        shown.push(whole);
    }
    shown
}

/// Returns a name in quotes, as both structured fields and JSON write it.
pub(super) fn quoted(name: &str) -> String {
    ["\"", &*escaped(name), "\""].concat()
}

/// Puts a backslash before quotes and backslashes. Printable ASCII needs no other escapes in JSON.
pub(super) fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if matches!(character, '\\' | '"') {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

/// Removes the backslashes that [`escaped`] adds.
pub(super) fn unescaped(text: &str) -> String {
    let mut characters = text.chars();
    let mut plain = String::with_capacity(text.len());
    while let Some(character) = characters.next() {
        plain.extend(if character == '\\' { characters.next() } else { Some(character) });
    }
    plain
}
