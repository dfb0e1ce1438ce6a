//! Detects a key that looks like a client's address, but that no limit by address has.
//!
//! That is only a warning, because a key function can return anything.

use crate::text::printable;
use ratelimit_core::http::{Address, AddressKey};
use std::net::Ipv4Addr;

const DEFAULT_IPV6_PREFIX: u8 = 64;
const MIN_IPV6_PREFIX: u8 = 32;
const DENYLIST: &str = "to deny a network, use a denylist: see \"Deny some addresses\" in the manual";

/// An address or a network on the command line.
#[derive(Clone, Copy)]
enum Target {
    Ipv4Address(Address),
    Ipv4Network,
    Ipv6Address(Address),
    Ipv6Network(Address, u8),
}

impl Target {
    fn parse(text: &str) -> Option<Target> {
        if text.ends_with(".*") && Address::parse(text.replace('*', "0").as_bytes()).is_some() {
            return Some(Target::Ipv4Network);
        }
        let (host, prefix) = match text.split_once('/') {
            Some((host, mask)) if mask.contains('.') => (host, Some(prefix_of_mask(mask)?)),
            Some((host, prefix)) => (host, Some(prefix.parse::<u8>().ok()?)),
            None => (text, None),
        };
        let address = Address::parse(host.as_bytes())?;
        // An IPv4 address can be written as IPv6, and its prefix then counts 128 bits.
        let bits = if host.matches(':').count() > 1 { 128 } else { 32 };
        let prefix = prefix.unwrap_or(bits);
        if prefix > bits {
            return None;
        }
        let is_ipv6 = address.key(128).as_str().contains(':');
        Some(match (is_ipv6, prefix < bits) {
            (false, false) => Target::Ipv4Address(address),
            (false, true) => Target::Ipv4Network,
            (true, false) => Target::Ipv6Address(address),
            (true, true) => Target::Ipv6Network(address, prefix),
        })
    }

    /// Returns the key of the client, or `None` for a network of several clients.
    fn key(self) -> Option<AddressKey> {
        match self {
            Target::Ipv4Address(address) | Target::Ipv6Address(address) => Some(address.key(DEFAULT_IPV6_PREFIX)),
            Target::Ipv6Network(address, prefix @ MIN_IPV6_PREFIX..) => Some(address.key(prefix)),
            Target::Ipv4Network | Target::Ipv6Network(..) => None,
        }
    }
}

fn prefix_of_mask(mask: &str) -> Option<u8> {
    let bits = mask.parse::<Ipv4Addr>().ok()?.to_bits();
    u8::try_from(bits.leading_ones()).ok()
}

/// Returns the warnings for the parts of a key.
pub(super) fn warnings(parts: &[String]) -> Vec<String> {
    // One part may be an address beside a user or a route. If all are addresses, they were meant as separate keys.
    match warning(&parts.join(" ")) {
        Some(text) => vec![text],
        None => parts.iter().filter_map(|part| warning(part)).collect(),
    }
}

/// Returns whether a text is an address, a network, or a list of these.
pub(super) fn has_only_addresses(text: &str) -> bool {
    targets(text).is_some_and(|targets| !targets.is_empty())
}

/// Returns `None` for text that has anything but addresses and networks.
fn targets(text: &str) -> Option<Vec<Target>> {
    let is_separator = |letter: char| matches!(letter, ',' | ';') || letter.is_whitespace();
    text.split(is_separator).filter(|word| !word.is_empty()).map(Target::parse).collect()
}

/// Returns `None` for a client's key, and for text that has anything but addresses and networks.
fn warning(text: &str) -> Option<String> {
    let targets = targets(text)?;
    let mut problem = format!("no limit by address has the key \"{}\"", printable(text.as_bytes()));
    match targets[..] {
        [] => return None,
        [Target::Ipv4Address(address)] if address.key(DEFAULT_IPV6_PREFIX).as_str() == text => return None,
        [Target::Ipv6Network(address, prefix)] if address.key(prefix).as_str() == text => return None,
        [Target::Ipv6Address(address)] if address.key(128).as_str() == text => {
            problem = format!("a limit by address has the key \"{text}\" only with an IPv6 prefix of 128");
        }
        _ => {}
    }
    Some(format!("{problem}; {}", advice(&targets)))
}

fn advice(targets: &[Target]) -> String {
    let keys: Option<Vec<String>> = targets.iter().map(|target| Some(target.key()?.to_string())).collect();
    let Some(keys) = keys else { return DENYLIST.to_owned() };
    let keys = keys.join(", ");
    match targets {
        [Target::Ipv6Address(_)] => format!("with the default IPv6 prefix, write {keys}"),
        [Target::Ipv6Network(_, prefix)] if *prefix != DEFAULT_IPV6_PREFIX => {
            format!("with an IPv6 prefix of {prefix}, write {keys}")
        }
        [_] => format!("write {keys}"),
        _ => format!("run the command once for each of {keys}"),
    }
}
