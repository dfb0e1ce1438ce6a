//! Keys from a header and from several parts.

use crate::driver::hex;
use crate::key::Key;
use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;
use sha2::{Digest, Sha256};

/// Derives a key from a header: its first non-empty line, trimmed of spaces and tabs. Returns `None` if there is none.
///
/// Further lines are ignored. Otherwise a client could get a fresh counter by adding a line.
///
/// ```
/// use ratelimit_core::http::header_key;
///
/// assert_eq!(header_key(&[b" secret ", b"other"]).as_deref(), Some(&b"secret"[..]));
/// assert_eq!(header_key(&[b" "]), None);
/// ```
#[must_use]
pub fn header_key<'a>(lines: &[&'a [u8]]) -> Option<Cow<'a, [u8]>> {
    lines.iter().map(|line| trim(line, b" \t")).find(|line| !line.is_empty()).map(Cow::Borrowed)
}

/// Returns the key for the [`header_key`] of `Authorization`, `Proxy-Authorization` or `Cookie`: its SHA-256 in
/// lower-case hexadecimal, which keeps the credential out of the store.
///
/// Authentication accepts several spellings of a scheme, and they must not evade a limit or a block. So the spaces and
/// tabs after a scheme are hashed as one space, and `bearer` or `BASIC` as `Bearer` or `Basic`.
///
/// ```
/// use ratelimit_core::http::credential_key;
///
/// let key = credential_key(b"Bearer abc");
/// assert_eq!(key, "c355dce96c1612880d11940ffdd9014d386c253e0c3652a6cd06a7226f7bd2b6");
/// assert_eq!(credential_key(b"bearer  abc"), key);
/// ```
#[must_use]
pub fn credential_key(value: &[u8]) -> String {
    let mut hash = Sha256::new();
    for piece in usual_spelling(value) {
        hash.update(piece);
    }
    hex(&hash.finalize())
}

/// Returns the pieces that [`credential_key`] hashes, for a binding whose runtime has a faster SHA-256.
#[doc(hidden)]
#[must_use]
pub fn usual_spelling(value: &[u8]) -> [&[u8]; 3] {
    match split_scheme(value) {
        Some((scheme, rest)) => [usual_case(scheme), b" ", rest],
        None => [value, b"", b""],
    }
}

/// Returns the scheme and what follows its spaces. A bare token has no scheme, nor has a cookie, whose first word has `=`.
fn split_scheme(value: &[u8]) -> Option<(&[u8], &[u8])> {
    let end = value.iter().position(|byte| matches!(byte, b' ' | b'\t' | b'='))?;
    if value[end] == b'=' {
        return None;
    }
    Some((&value[..end], trim(&value[end..], b" \t")))
}

/// Other schemes, such as `Token` or `JWT`, have no single usual case. Folding it would change the digests that programs
/// compute for ordinary requests.
fn usual_case(scheme: &[u8]) -> &[u8] {
    if scheme.eq_ignore_ascii_case(b"Bearer") {
        b"Bearer"
    } else if scheme.eq_ignore_ascii_case(b"Basic") {
        b"Basic"
    } else {
        scheme
    }
}

/// Returns the warning to log, once per limit, when a request without this header passes unlimited because
/// `on_missing_key` is `allow`. It begins with the code `missing_key`.
///
/// ```
/// let warning = ratelimit_core::http::missing_header_warning("x-api-key");
/// assert!(warning.starts_with("missing_key: ") && warning.contains("x-api-key"));
/// ```
#[must_use]
pub fn missing_header_warning(name: &str) -> String {
    let rule = " is not limited; set on_missing_key to deny if such requests must not pass";
    ["missing_key: a request without the header ", name, rule].concat()
}

/// Joins parts into one key with [`Key::parts`], or returns `None` if any part is missing.
///
/// ```
/// use ratelimit_core::Key;
/// use ratelimit_core::http::join;
///
/// assert_eq!(join(&[Some(&b"ada"[..]), Some(b"login")]), Some(Key::parts(&["ada", "login"])));
/// assert_eq!(join(&[Some(&b"ada"[..]), None]), None);
/// ```
#[must_use]
pub fn join(parts: &[Option<&[u8]>]) -> Option<Key> {
    let parts: Option<Vec<&[u8]>> = parts.iter().copied().collect();
    parts.map(|parts| Key::parts(&parts))
}

/// Whitespace between list elements. Line breaks occur only in folded lines.
pub(super) const WHITESPACE: &[u8] = b" \t\r\n";

/// Removes these bytes from both ends.
pub(super) fn trim<'a>(text: &'a [u8], blanks: &[u8]) -> &'a [u8] {
    let is_kept = |byte: &u8| !blanks.contains(byte);
    let start = text.iter().position(is_kept).unwrap_or(text.len());
    let end = text.iter().rposition(is_kept).map_or(start, |last| last + 1);
    &text[start..end]
}

/// Splits at the first occurrence of `separator`.
pub(super) fn split_once(text: &[u8], separator: u8) -> Option<(&[u8], &[u8])> {
    let at = text.iter().position(|byte| *byte == separator)?;
    Some((&text[..at], &text[at + 1..]))
}
