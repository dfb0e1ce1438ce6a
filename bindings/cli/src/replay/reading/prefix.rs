//! The file names and line numbers that `grep` and `cat -n` put before a log's lines.
//!
//! They are removed where that is safe. Otherwise they are only recognized, so that no key is wrong because of one.

use crate::replay::log::{Format, LineReader, Record};
use crate::text::printable;
use memchr::{memchr, memchr3, memmem};
use ratelimit_core::http::Address;

/// No address or host name is longer.
const LONGEST_CLIENT: usize = 255;

/// Returns the prefix that is joined to the client at the start of a trimmed line. `client` is the value that was read.
pub(crate) fn of_client<'a>(line: &'a [u8], format: Format, client: &[u8]) -> Option<&'a [u8]> {
    let front = match format {
        // These logs are searched for their client, so a prefix can also make another word the client.
        Format::Common | Format::Combined => line,
        _ if line.starts_with(client) => &line[..client.len()],
        _ => return None,
    };
    if begins_with_plain_address(front) {
        return None;
    }
    let first_word = &front[..memchr3(b' ', b',', b'"', front).unwrap_or(front.len())];
    let end = end_in_word(first_word, client).or_else(|| {
        // A file name can contain spaces and commas. Its last part is then in the value that was read.
        if begins_with_plain_address(client) {
            return None;
        }
        let word = client.split(|byte| *byte == b' ').next()?;
        Some(end_in_word(word.trim_suffix(b","), client)? + memmem::find(front, word)?)
    })?;
    Some(&front[..end])
}

/// Returns the length of the prefix in a word that ends with a client.
fn end_in_word(word: &[u8], client: &[u8]) -> Option<usize> {
    // Any other word can be a server's own name, such as `web-10.0.0.5`.
    let is_key = client.starts_with(word);
    let is_end = |at: &usize| match (word[*at], &word[at + 1..]) {
        (b':' | b'\t', rest) => is_address(rest) || (is_key && is_host_name(rest)),
        // The lines around a match, as from `grep -C`.
        (b'-', rest) => is_key && is_address(rest),
        _ => false,
    };
    let end = (word.len().saturating_sub(LONGEST_CLIENT + 1)..word.len()).find(is_end)?;
    (!is_address(word)).then_some(end + 1)
}

/// Returns whether all lines of a log with this prefix can be split. Those of `grep -n` cannot: `2400:2001:db8::1` is
/// both a line number with an address and another address.
pub(crate) fn is_removable(prefix: &[u8]) -> bool {
    match prefix {
        [.., b'\t'] => true,
        [name @ .., b':'] => !name.iter().rev().take_while(|byte| !b":\t".contains(byte)).all(u8::is_ascii_digit),
        _ => false,
    }
}

/// Recognizes the start of nearly all lines without parsing an address.
fn begins_with_plain_address(text: &[u8]) -> bool {
    let end = match text {
        [b':', b':', ..] => return true,
        [b'2' | b'3' | b'f', _, _, _, b':', ..] => text.iter().find(|byte| !byte.is_ascii_hexdigit() && **byte != b':'),
        _ => text.iter().find(|byte| !byte.is_ascii_digit() && **byte != b'.'),
    };
    matches!(end, None | Some(b' '))
}

/// Returns the prefix without which an `unused` reader accepts a line that it has rejected.
pub(crate) fn of_bad_line<'a>(line: &'a [u8], unused: &LineReader) -> Option<&'a [u8]> {
    let is_read = |rest| unused.clone().read(rest, &mut Record::default()).is_ok();
    splits(line).find(|(_, rest)| is_read(rest)).map(|(prefix, _)| prefix)
}

/// Returns the prefix that has hidden a header, such as syslog's, so that words of that became the values in `read`.
pub(crate) fn of_header<'a>(line: &'a [u8], unused: &LineReader, read: &Record) -> Option<&'a [u8]> {
    let differs = |rest| {
        let (mut reader, mut record) = (unused.clone(), Record::default());
        reader.read(rest, &mut record).is_ok()
            && reader.layout().is_some_and(|layout| !layout.headers.is_empty())
            && !record.has_values_of(read)
    };
    splits(line).find(|(_, rest)| differs(rest)).map(|(prefix, _)| prefix)
}

/// Splits a line after each of its first words that can be a drive letter, a file name or a line number.
fn splits(line: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let line = line.trim_ascii();
    let word = line.iter().take_while(|byte| !b" \"[{".contains(byte));
    let ends = (1..line.len()).zip(word).filter(|(_, byte)| b":\t".contains(byte));
    ends.take(3).map(|(end, _)| (&line[..end], line[end..].trim_ascii_start()))
}

/// Returns why a line with this prefix is not read.
pub(crate) fn reason(prefix: &[u8]) -> String {
    format!(
        "the line begins with \"{}\", which is not part of the log. Remove file names and line numbers: use grep -h, \
         and no -n",
        printable(prefix)
    )
}

/// Returns whether a text is an address that a client can have. `12:2001:db8::1` is not: global IPv6 is in 2000::/3,
/// and only the notations of IPv4 and of this machine begin with another decimal number.
fn is_address(text: &[u8]) -> bool {
    // This spares the port of a virtual host the parser.
    if text.iter().all(u8::is_ascii_digit) {
        return false;
    }
    let first_group = memchr(b':', text).and_then(|colon| str::from_utf8(&text[..colon]).ok()?.parse::<u32>().ok());
    matches!(first_group, None | Some(0 | 64 | 2000..4000)) && Address::parse(text).is_some()
}

fn is_host_name(text: &[u8]) -> bool {
    text.contains(&b'.') && text.iter().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(byte))
}
