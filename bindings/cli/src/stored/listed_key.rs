//! A key that was found in a store. It is text from a client, so it is never printed as it is.

use crate::key_parts;
use crate::text::{controls_terminal, printable};
use serde_json::{Value, json};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ListedKey {
    Plain(Vec<u8>),
    /// The joined parts.
    Parts(Vec<u8>),
    /// The SHA-256 of a long key, in hexadecimal.
    Digest(String),
}

impl ListedKey {
    /// `kind` is that of a `StoredKey`.
    pub(super) fn new(kind: u8, bytes: &[u8]) -> ListedKey {
        match kind {
            0 => ListedKey::Plain(bytes.to_vec()),
            1 => ListedKey::Parts(bytes.to_vec()),
            _ => ListedKey::Digest(printable(bytes)),
        }
    }

    /// Returns the key as arguments for `ratelimit key show`, which are safe to print and to paste into a shell.
    pub(super) fn arguments(&self) -> String {
        match self {
            ListedKey::Plain(bytes) => quoted(bytes),
            ListedKey::Parts(joined) => Vec::from_iter(key_parts::parts(joined).into_iter().map(quoted)).join(" "),
            ListedKey::Digest(digest) => format!("(SHA-256 {digest})"),
        }
    }

    /// Returns an object with `key` and `sha256`, of which one is null.
    pub(super) fn json(&self) -> Value {
        let text = |bytes| Value::from(String::from_utf8_lossy(bytes));
        match self {
            ListedKey::Plain(bytes) => json!({ "key": text(bytes), "sha256": null }),
            ListedKey::Parts(joined) => {
                json!({ "key": Value::from_iter(key_parts::parts(joined).into_iter().map(text)), "sha256": null })
            }
            ListedKey::Digest(digest) => json!({ "key": null, "sha256": digest }),
        }
    }
}

/// Returns one shell word. Bytes that cannot be printed need the form `$'\xff'`.
pub(super) fn quoted(bytes: &[u8]) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "_-.:/@+,".contains(letter);
    match str::from_utf8(bytes) {
        Ok(text) if !text.is_empty() && text.chars().all(is_plain) => text.to_owned(),
        Ok(text) if !text.chars().any(controls_terminal) => format!("'{}'", text.replace('\'', r"'\''")),
        _ => {
            let escaped = bytes.iter().map(|&byte| match char::from(byte) {
                letter if is_plain(letter) => letter.to_string(),
                _ => format!(r"\x{byte:02x}"),
            });
            format!("$'{}'", String::from_iter(escaped))
        }
    }
}

/// Returns JSON on one line, with escapes also for the control characters that JSON allows in a string.
pub(super) fn printable_json(value: &Value) -> String {
    let escape =
        |letter| if controls_terminal(letter) { format!(r"\u{:04x}", u32::from(letter)) } else { letter.into() };
    value.to_string().chars().map(escape).collect()
}
