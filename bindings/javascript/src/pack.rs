//! Packed lists of byte strings: the count, each length, then the contents. The numbers are 32-bit, in native byte
//! order.

use crate::failure::{Failure, Result};
use alloc::vec::Vec;
use ratelimit_core::Key;
use ratelimit_core::driver::OwnedKey;

/// Splits a list into its parts.
///
/// # Errors
/// If the lengths do not fit the bytes.
#[inline(never)]
pub fn unpack(bytes: &[u8]) -> Result<Vec<&[u8]>> {
    split(bytes).ok_or_else(|| Failure::bug("a list is damaged"))
}

fn split(bytes: &[u8]) -> Option<Vec<&[u8]>> {
    let number = |bytes: &[u8; 4]| u32::from_ne_bytes(*bytes) as usize;
    let (count, rest) = bytes.split_first_chunk()?;
    let (lengths, mut rest) = rest.split_at_checked(number(count).checked_mul(4)?)?;
    let mut runs = Vec::with_capacity(number(count));
    for length in lengths.as_chunks().0 {
        runs.push(rest.split_off(..number(length))?);
    }
    rest.is_empty().then_some(runs)
}

/// Converts an item of a list to a string. JavaScript always passes UTF-8.
#[must_use]
pub fn text(bytes: &[u8]) -> &str {
    core::str::from_utf8(bytes).unwrap_or_default()
}

/// Reads a key. A plain one is packed as a list of one part.
#[cold]
#[inline(never)]
pub(crate) fn key(packed: &[u8], is_list: bool) -> Result<OwnedKey> {
    Ok(match (&unpack(packed)?[..], is_list) {
        ([plain], false) => OwnedKey::new(plain),
        (parts, _) => OwnedKey::new(Key::parts(parts)),
    })
}

#[cfg(test)]
mod tests {
    use super::split;

    #[test]
    fn a_list_is_cut_by_its_lengths_and_rejected_where_they_do_not_fit() {
        let list = |count| [[count, 2, 0, 1].map(u32::to_ne_bytes).as_flattened(), b"abc"].concat();
        assert_eq!(split(&list(3)), Some(vec![&b"ab"[..], b"", b"c"]));
        assert_eq!(split(&[0; 4]), Some(Vec::new()));
        for bytes in [&list(2), &list(4), &list(3)[..18], &list(u32::MAX), &[]] {
            assert_eq!(split(bytes), None, "{bytes:?}");
        }
    }
}
