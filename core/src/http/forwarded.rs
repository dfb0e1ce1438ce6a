//! The `Forwarded` header (RFC 7239), parsed from the right.

use super::header::{WHITESPACE, trim};
use alloc::borrow::Cow;
use alloc::vec::Vec;

/// Returns each element's node, the rightmost first; none for an element without one. Empty elements are left out.
pub(super) fn nodes(field: &[u8]) -> impl Iterator<Item = Option<Cow<'_, [u8]>>> {
    Elements { rest: Some(field) }.filter(|element| !trim(element, WHITESPACE).is_empty()).map(node)
}

/// Splits the header at unquoted commas, from right to left. Client-supplied input on the left, such as an unterminated
/// quote, therefore cannot hide what a proxy appended.
struct Elements<'a> {
    rest: Option<&'a [u8]>,
}

impl<'a> Iterator for Elements<'a> {
    type Item = &'a [u8];

    fn next(&mut self) -> Option<&'a [u8]> {
        let rest = self.rest?;
        let mut quoted = false;
        for (at, byte) in rest.iter().enumerate().rev() {
            match byte {
                b'"' if !is_escaped(&rest[..at]) => quoted = !quoted,
                b',' if !quoted => {
                    self.rest = Some(&rest[..at]);
                    return Some(&rest[at + 1..]);
                }
                _ => {}
            }
        }
        self.rest = None;
        Some(rest)
    }
}

/// Returns whether the next character is escaped: there is an odd number of backslashes before it.
fn is_escaped(before: &[u8]) -> bool {
    before.iter().rev().take_while(|byte| **byte == b'\\').count() % 2 == 1
}

/// Returns the value of an element's `for`; none if there is not exactly one.
fn node(element: &[u8]) -> Option<Cow<'_, [u8]>> {
    let mut found = None;
    let mut rest = Some(element);
    while let Some(pairs) = rest {
        let end = pair_end(pairs);
        rest = pairs.get(end + 1..);
        let pair = trim(&pairs[..end], WHITESPACE);
        let Some(value) = pair.get(..4).filter(|name| name.eq_ignore_ascii_case(b"for=")).map(|_| &pair[4..]) else {
            continue;
        };
        if found.replace(value).is_some() {
            return None;
        }
    }
    found.and_then(unquoted)
}

/// Finds the first semicolon outside quotes, or the end.
fn pair_end(pairs: &[u8]) -> usize {
    let (mut quoted, mut escaped) = (false, false);
    for (at, byte) in pairs.iter().enumerate() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' if quoted => escaped = true,
            b'"' => quoted = !quoted,
            b';' if !quoted => return at,
            _ => {}
        }
    }
    pairs.len()
}

/// Returns a value without its quotes; none if it has an opening quote and no closing one at its end.
fn unquoted(value: &[u8]) -> Option<Cow<'_, [u8]>> {
    let Some(inner) = value.strip_prefix(b"\"") else {
        return Some(Cow::Borrowed(value));
    };
    let inner = inner.strip_suffix(b"\"")?;
    let mut text = Vec::with_capacity(inner.len());
    let mut bytes = inner.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => return None,
            b'\\' => text.push(*bytes.next()?),
            _ => text.push(*byte),
        }
    }
    Some(Cow::Owned(text))
}
