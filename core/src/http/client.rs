//! The client's address behind proxies, and its key.

use super::address::{Address, AddressKey, DEFAULT_IPV6_PREFIX};
use super::forwarded;
use super::header::{WHITESPACE, trim};
use super::network::Network;
use crate::error::{Error, Field};
use alloc::borrow::Cow;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// The warning to log once when a request has an [`untrusted_field`](Client::untrusted_field). It begins with a code
/// that is the same in every language.
pub const UNTRUSTED_FIELD: &str = "untrusted_forwarding_field: a request has a forwarding header, but its peer is \
    not a trusted proxy, so the key is the peer's address; if the peer is your proxy, add it to trusted_proxies; see \
    \"Proxies\" in the manual (docs/guides/proxies.md)";

/// The maximum number of entries, from the right, to compare with an untrusted peer. A client can send any number.
const MAX_COMPARED: u8 = 32;

/// The proxies in front of the server. "Proxies" in the manual (`docs/guides/proxies.md`) has each platform's setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TrustedProxies {
    /// The number of addresses that the proxies append, `0 ..= 255`. With 1, the last address is the client's. One
    /// load balancer can append two.
    Hops(u64),
    /// The proxies' addresses or CIDR networks: `10.0.0.0/8`, `2001:db8::/32`, `192.0.2.7`.
    Networks(Vec<String>),
}

/// Options for finding a client's IP address and deriving its key. [`ByIp::new`] validates them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientOptions {
    /// The proxies in front of the server; none by default.
    pub trusted_proxies: TrustedProxies,
    /// The header in which proxies report the client's address, case-insensitive: `x-forwarded-for` (the default) or
    /// another list of addresses. `forwarded` is parsed according to RFC 7239.
    pub forwarding_field: String,
    /// Length of the IPv6 prefix that identifies a client, `32 ..= 128`. The default is 64.
    pub ipv6_prefix: u64,
}

impl Default for ClientOptions {
    fn default() -> ClientOptions {
        ClientOptions {
            trusted_proxies: TrustedProxies::Hops(0),
            forwarding_field: "x-forwarded-for".to_string(),
            ipv6_prefix: DEFAULT_IPV6_PREFIX.into(),
        }
    }
}

/// Finds the client of a request: the rightmost address that is not a trusted proxy's.
#[derive(Clone, Debug)]
pub struct ByIp {
    trusted: Trusted,
    field: String,
    ipv6_prefix: u8,
}

#[derive(Clone, Debug)]
enum Trusted {
    Hops(usize),
    Networks(Vec<Network>),
}

/// The client of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Client {
    /// The key for the client's address, or `unknown` if no address is known.
    pub key: AddressKey,
    /// Whether a forwarding header was ignored because the peer is not trusted. If so, log [`UNTRUSTED_FIELD`] once:
    /// either a client is spoofing addresses, or a proxy is missing from the configuration.
    pub untrusted_field: bool,
}

impl ByIp {
    /// Validates the options.
    ///
    /// # Errors
    /// If there are more than 255 hops, a network is malformed or has host bits set, the header name is invalid, or the
    /// prefix is not in `32 ..= 128`.
    pub fn new(options: &ClientOptions) -> Result<ByIp, Error> {
        let trusted = match &options.trusted_proxies {
            TrustedProxies::Hops(hops) => {
                let hops = Field::TrustedProxies.judge(*hops)?;
                Trusted::Hops(usize::try_from(hops).unwrap_or_default())
            }
            TrustedProxies::Networks(networks) => {
                let mut trusted = Vec::with_capacity(networks.len());
                for text in networks {
                    trusted.push(Network::parse(text)?);
                }
                Trusted::Networks(trusted)
            }
        };
        let field = options.forwarding_field.to_ascii_lowercase();
        if !is_token(&field) {
            return Err(Error::malformed_text(
                Field::ForwardingField,
                &options.forwarding_field,
                "a valid field name, such as the header x-real-ip",
            ));
        }
        let ipv6_prefix = Field::Ipv6Prefix.judge(options.ipv6_prefix)?;
        Ok(ByIp { trusted, field, ipv6_prefix: u8::try_from(ipv6_prefix).unwrap_or(128) })
    }

    /// Returns the lowercase name of the header whose values [`client`](ByIp::client) needs.
    #[must_use]
    pub fn forwarding_field(&self) -> &str {
        &self.field
    }

    /// Identifies the client from the peer's address and the forwarding header's lines, in the order received.
    ///
    /// Without a peer address (a Unix socket) the key is `unknown`, unless hops are trusted. If an entry is not an
    /// address or the entries run out, the key is the last trusted proxy's address. Such requests share one counter,
    /// which is safer than leaving them unlimited.
    ///
    /// ```
    /// use ratelimit_core::http::{Address, ByIp, ClientOptions, TrustedProxies};
    ///
    /// let networks = TrustedProxies::Networks(vec!["10.0.0.0/8".to_owned()]);
    /// let by_ip = ByIp::new(&ClientOptions { trusted_proxies: networks, ..ClientOptions::default() })?;
    /// let lines: [&[u8]; 2] = [b"6.6.6.6, 203.0.113.9", b"10.0.0.2"];
    ///
    /// let client = by_ip.client(Address::parse(b"10.0.0.1"), &lines);
    /// assert_eq!((client.key.as_str(), client.untrusted_field), ("203.0.113.9", false));
    ///
    /// let client = by_ip.client(Address::parse(b"198.51.100.7"), &lines);
    /// assert_eq!((client.key.as_str(), client.untrusted_field), ("198.51.100.7", true));
    /// # Ok::<(), ratelimit_core::Error>(())
    /// ```
    #[must_use]
    pub fn client(&self, peer: Option<Address>, lines: &[&[u8]]) -> Client {
        let mut last = peer;
        let mut untrusted_field = false;
        if !self.trusts(peer, 0) {
            // If the server already applied the header, the peer is one of its addresses. That needs no warning.
            untrusted_field = !lines.is_empty();
            let mut compared = 0;
            self.each_entry(lines, |entry| {
                compared += 1;
                untrusted_field = entry.is_none() || entry != peer;
                untrusted_field && compared < MAX_COMPARED
            });
        } else {
            let mut hops = 0;
            self.each_entry(lines, |entry| {
                hops += 1;
                last = entry.or(last);
                entry.is_some() && self.trusts(entry, hops)
            });
        }
        Client { key: self.peer_key(last), untrusted_field }
    }

    /// Returns the key for a request without a forwarding header: its peer's key, or `unknown`.
    #[must_use]
    pub fn peer_key(&self, peer: Option<Address>) -> AddressKey {
        match peer {
            Some(address) => address.key(self.ipv6_prefix),
            None => AddressKey::unknown(),
        }
    }

    /// Visits the forwarding header's entries from right to left until `visit` returns false. An invalid address is
    /// passed as `None`. Empty list elements are skipped (RFC 9110, section 5.6.1.2).
    fn each_entry(&self, lines: &[&[u8]], mut visit: impl FnMut(Option<Address>) -> bool) {
        let parse = |entry: &[u8]| Address::parse(trim(entry, WHITESPACE));
        if self.field == "forwarded" {
            let joined = match lines {
                [line] => Cow::Borrowed(*line),
                lines => Cow::Owned(lines.join(&b","[..])),
            };
            let _ = forwarded::nodes(&joined).all(|node| visit(node.and_then(|node| parse(&node))));
        } else {
            let entries = lines.iter().rev().flat_map(|line| line.rsplit(|byte| *byte == b','));
            let _ = entries.filter(|entry| !trim(entry, WHITESPACE).is_empty()).all(|entry| visit(parse(entry)));
        }
    }

    /// Returns whether the proxy at this address, so many hops away, is trusted.
    fn trusts(&self, address: Option<Address>, hops: usize) -> bool {
        match &self.trusted {
            Trusted::Hops(trusted) => hops < *trusted,
            Trusted::Networks(networks) => {
                address.is_some_and(|address| networks.iter().any(|network| network.contains(address)))
            }
        }
    }
}

/// Returns whether a string is a valid header name (an RFC 9110 token).
fn is_token(text: &str) -> bool {
    let is_allowed = |byte: u8| {
        let is_mark = matches!(byte, b'!' | b'#'..=b'\'' | b'*' | b'+' | b'-' | b'.' | b'^'..=b'`' | b'|' | b'~');
        byte.is_ascii_alphanumeric() || is_mark
    };
    !text.is_empty() && text.bytes().all(is_allowed)
}
