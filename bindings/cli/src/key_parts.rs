//! Composite keys.

/// Splits the bytes of a key into its parts. A malformed rest, which only a store can hold, is the last part.
pub(crate) fn parts(joined: &[u8]) -> Vec<&[u8]> {
    fn split(rest: &[u8]) -> Option<(&[u8], &[u8])> {
        let colon = memchr::memchr(b':', rest)?;
        rest[colon + 1..].split_at_checked(str::from_utf8(&rest[..colon]).ok()?.parse().ok()?)
    }
    let mut parts = Vec::new();
    let mut rest = joined;
    while !rest.is_empty() {
        let (part, after) = split(rest).unwrap_or((rest, &[]));
        parts.push(part);
        rest = after;
    }
    parts
}
