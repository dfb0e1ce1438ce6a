//! Redis key names, such as `rl1:login:627ce3045dd7:{ada}`.

use alloc::string::String;
use alloc::vec::Vec;
use ratelimit_core::driver::{StoredKey, decimal, hex, key_prefix};
use ratelimit_core::{KeyRef, Policy};

/// The polynomial of the CRC-16 that gives a key its slot.
const POLYNOMIAL: u16 = 0x1021;
/// What precedes an identity of each [kind](StoredKey::kind).
const KINDS: [&str; 4] = ["{", "parts{", "sha256{", "parts-sha256{"];

/// Returns the prefix of all keys of a limiter.
pub fn prefix(name: &str, policies: &[Policy]) -> String {
    key_prefix(name, policies)
}

/// Returns the Redis key for an identity. The hash tag makes a Redis Cluster choose the node by the identity alone.
pub fn name(prefix: &str, key: KeyRef<'_>) -> Vec<u8> {
    let key = StoredKey::new(key);
    let digest = if key.kind() < 2 { String::new() } else { hex(key.bytes()) };
    let bytes = if key.kind() < 2 { key.bytes() } else { digest.as_bytes() };
    [prefix.as_bytes(), KINDS[usize::from(key.kind())].as_bytes(), bytes, b"}"].concat()
}

/// Returns the [kind](StoredKey::kind) of the identity in a Redis key, and its bytes or its digest in hexadecimal.
pub fn parse<'a>(prefix: &str, name: &'a [u8]) -> Option<(u8, &'a [u8])> {
    let rest = name.strip_circumfix(prefix.as_bytes(), b"}")?;
    (0..).zip(KINDS).find_map(|(kind, start)| Some((kind, rest.strip_prefix(start.as_bytes())?)))
}

/// Returns the Redis key as a string. A key that is not UTF-8 becomes an alias in the same slot, which the script
/// decodes.
pub(crate) fn plain_name(prefix: &str, key: KeyRef<'_>) -> String {
    String::from_utf8(name(prefix, key)).unwrap_or_else(|error| {
        let name = error.as_bytes();
        [prefix, "hex{", &tag_of(slot(name)), "}", &hex(&name[prefix.len()..])].concat()
    })
}

/// Returns the Redis Cluster hash slot of a key.
pub fn slot(name: &[u8]) -> u16 {
    let after_brace = name.splitn(2, |byte| *byte == b'{').nth(1).unwrap_or_default();
    let tag = after_brace.split(|byte| *byte == b'}').next().filter(|tag| !tag.is_empty());
    crc(tag.unwrap_or(name)) % 16384
}

fn crc(bytes: &[u8]) -> u16 {
    let shift = |crc: u16, _| (crc << 1) ^ ((crc >> 15) * POLYNOMIAL);
    bytes.iter().fold(0, |crc, byte| (0..8).fold(crc ^ (u16::from(*byte) << 8), shift))
}

/// Returns an alphanumeric hash tag for a slot. For any prefix, running the CRC backwards gives the last two bytes.
pub fn tag_of(slot: u16) -> String {
    let before_shifts = (0..16).fold(slot, |crc, _| ((crc ^ ((crc & 1) * POLYNOMIAL)) >> 1) | (crc << 15));
    let complete = |number: u64| {
        let mut tag = decimal(number);
        let end = (crc(tag.as_bytes()) ^ before_shifts).to_be_bytes();
        tag.extend(end.map(char::from));
        end.iter().all(u8::is_ascii_alphanumeric).then_some(tag)
    };
    (0..).find_map(complete).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::{String, crc, name, prefix, tag_of};
    use ratelimit_core::{AsKey, Key, Policy};

    #[test]
    fn every_slot_has_a_tag() {
        assert_eq!(crc(b"123456789"), 0x31c3, "the check value of XMODEM");
        assert!((0..16384).all(|slot| crc(tag_of(slot).as_bytes()) == slot));
    }

    #[test]
    fn names_are_readable_and_never_equal_for_different_limits_or_identities() {
        let stack = |text: &str| Policy::parse_stack(text).expect("the text is a limit");
        let login = prefix("login", &stack("5/minute"));
        // The names of a release are stored data.
        assert_eq!(login, "rl1:login:627ce3045dd7:");
        for other in
            [prefix("login", &stack("6/minute")), prefix("Login", &stack("5/minute")), prefix("", &stack("5/minute"))]
        {
            assert_ne!(other, login);
        }
        assert!(prefix("a{b}*:c", &stack("1/s")).starts_with("rl1:a_b___c:"));

        let text = |key: &dyn AsKey| String::from_utf8(name("p:", key.as_key())).expect("these names are text");
        assert_eq!(text(&"ada"), "p:{ada}");
        assert_eq!(text(&""), "p:{}");
        assert_eq!(text(&Key::parts(&["a", "b"])), "p:parts{1:a1:b}");
        let long = "x".repeat(65);
        assert_eq!(text(&long).len(), "p:sha256{}".len() + 64);
        assert_eq!(text(&Key::parts(&[&long])).len(), "p:parts-sha256{}".len() + 64);
    }
}
