//! Normalizes a client's IP address to a key, so that all its notations share a counter.

use ratelimit_core::http::Address;

/// Appends the key for an address to `key`. Anything else, such as a host name, is appended unchanged.
///
/// IPv4-mapped addresses (`::ffff:192.0.2.1`) become IPv4. Other IPv6 addresses are masked to `prefix` bits, as in
/// `2001:db8::/64`, because a client can choose the rest. Ports, brackets and zones are stripped. In a proxy's list,
/// the first address is the client.
pub(crate) fn write_key(text: &[u8], prefix: u8, key: &mut Vec<u8>) {
    let mut list = text.split(|&byte| byte == b',').map(<[u8]>::trim_ascii).filter(|address| !address.is_empty());
    match Address::parse(text).or_else(|| Address::parse(list.next()?)) {
        Some(address) => key.extend_from_slice(address.key(prefix).as_bytes()),
        None => key.extend_from_slice(text),
    }
}

/// Returns whether a key is that of an address.
pub(crate) fn is_key(key: &[u8]) -> bool {
    Address::parse(key.split(|&byte| byte == b'/').next().unwrap_or(key)).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::net::Ipv6Addr;

    fn key(text: &str, prefix: u8) -> String {
        let mut key = Vec::new();
        write_key(text.as_bytes(), prefix, &mut key);
        String::from_utf8(key).unwrap()
    }

    #[test]
    fn every_spelling_of_an_ipv4_address_is_one_key() {
        for text in ["192.0.2.1", "::ffff:192.0.2.1", "::FFFF:c000:201", "[::ffff:192.0.2.1]:80", "192.0.2.1:8080"] {
            assert_eq!(key(text, 64), "192.0.2.1", "{text}");
            assert_eq!(key(text, 32), "192.0.2.1", "{text}: the prefix is IPv6's");
        }
    }

    #[test]
    fn an_ipv6_address_is_cut_to_its_prefix() {
        for text in ["2001:db8:1:2:3:4:5:6", "2001:DB8:1:2::", "[2001:db8:1:2::9]:443", "2001:db8:1:2::1%eth0"] {
            assert_eq!(key(text, 64), "2001:db8:1:2::/64", "{text}");
        }
        assert_eq!(key("2001:db8:1:2:3:4:5:6", 56), "2001:db8:1::/56");
        assert_eq!(key("2001:db8:1:2:3:4:5:6", 32), "2001:db8::/32");
        assert_eq!(key("2001:db8:1:2:3:4:5:6", 128), "2001:db8:1:2:3:4:5:6");
    }

    #[test]
    fn what_is_no_address_stays_as_it_is() {
        for text in [
            "client.example",
            "unknown",
            "192.0.2",
            "192.0.2.1.5",
            "192.0.2.01",
            "256.0.0.1",
            "192.0.2.1:99999",
            "[::1",
            "[::1]x",
            "::1:x",
        ] {
            assert_eq!(key(text, 64), text);
        }
    }

    proptest! {
        #[test]
        fn a_key_is_its_own_key(text in "[0-9.]{7,15}|[0-9a-f:]{2,39}|[a-z0-9.,: -]{0,20}", bits: u128, prefix in 32u8..=128) {
            for text in [text, Ipv6Addr::from_bits(bits).to_string()] {
                let once = key(&text, prefix);
                prop_assert_eq!(key(&once, prefix), once);
            }
        }
    }
}
