//! The client behind proxies. For `--key forwarded`, the middleware's rule, [`ByIp`], picks it from a header.

use super::doubts::{Doubt, Forwarding};
use crate::replay::log::field::{Field, MAX_PROXIES};
use memchr::{memchr, memchr3};
use ratelimit_core::http::{Address, ByIp, Client, ClientOptions, TrustedProxies};
use std::borrow::Cow;
use std::sync::LazyLock;

const PRIVATE_NETWORKS: [&str; 7] =
    ["10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "127.0.0.0/8", "169.254.0.0/16", "fc00::/7", "::1"];

static PRIVATE: LazyLock<Networks> = LazyLock::new(|| Networks::new(&PRIVATE_NETWORKS));
/// The shared address space of RFC 6598, where some Kubernetes clusters have their pods.
static SHARED: LazyLock<Networks> = LazyLock::new(|| Networks::new(&["100.64.0.0/10"]));
/// Indexed by the number of trusted proxies.
static COUNTED: LazyLock<Vec<Trust>> =
    LazyLock::new(|| (0..=MAX_PROXIES).map(|count| Trust::new(&TrustedProxies::Hops(count.into()))).collect());

/// The proxies whose forwarding header is believed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Proxies {
    /// For `--key ip`: if the logged address is private, the client is the header's first address.
    Private,
    /// This many, for `--key forwarded:N`.
    Count(u8),
}

/// A value of a line that can hold the address of a visitor behind a proxy.
#[derive(Debug)]
pub(super) struct Candidate<'a> {
    pub(super) origin: Origin<'a>,
    pub(super) text: Cow<'a, [u8]>,
}

/// Where a [`Candidate`] is in its line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin<'a> {
    /// A forwarding header in the field with this name, which can be in a JSON object.
    Header { object: Option<&'a str>, name: &'a str },
    /// A header that HAProxy captured.
    Captured,
    /// Text of unknown meaning in a common or combined log, such as all that follows the user agent.
    Unnamed,
}

impl Proxies {
    /// Returns `None` for a field that does not depend on forwarding headers.
    pub(super) fn of(field: &Field) -> Option<Proxies> {
        match field {
            Field::Ip(None) => Some(Proxies::Private),
            Field::Forwarded(count) => Some(Proxies::Count(*count)),
            _ => None,
        }
    }

    /// Picks the client of a request. Returns `None` if the logged address stays the key.
    pub(super) fn client(self, logged: Option<&[u8]>, candidates: &[Candidate<'_>]) -> (Option<Address>, Forwarding) {
        let found = candidates.iter().find(|it| it.origin != Origin::Unnamed && has_address(&it.text));
        let is_captured = found.is_some_and(|it| it.origin == Origin::Captured);
        let header = found.map(|it| with_spaces(&it.text));
        // Some logs have the header in the place of the peer's address.
        let logged_list = logged.filter(|text| text.contains(&b',') || found.is_some_and(|it| *it.text == **text));
        let logged_list = logged_list.map(with_spaces);
        let peer = logged.and_then(|text| entries(text).next()?);
        let mut list = logged_list.as_deref().or(header.as_deref());
        let client = match self {
            Proxies::Private if !is_captured && (logged.is_none() || peer.is_some_and(|peer| !is_public(peer))) => {
                let first = header.as_deref().and_then(|header| entries(header).next()?);
                if first.is_some() {
                    list = header.as_deref();
                }
                first
            }
            Proxies::Private => None,
            Proxies::Count(count) => {
                list.and_then(|list| Address::parse(COUNTED[usize::from(count)].client(peer, list).key.as_bytes()))
            }
        };
        let key = client.or(peer);
        let addresses: Vec<Option<Address>> = list.into_iter().flat_map(entries).collect();
        let mut forwarding = self.examine(&addresses, key, client.is_some() || logged_list.is_some());
        forwarding.is_used = client.is_some();
        if is_captured {
            // Whether the capture is the forwarding header shows only in the whole log.
            if let (Proxies::Private, Some(_)) | (Proxies::Count(_), None) = (self, &forwarding.doubt) {
                forwarding.doubt = Some(Doubt::Captured);
            }
            forwarding.suspect = addresses.iter().find_map(|address| *address);
        }
        let is_missed = |it: &Address| is_public(*it) && Some(*it) != key && !addresses.contains(&Some(*it));
        find_missed(candidates, is_missed, &mut forwarding);
        (client, forwarding)
    }

    /// Compares the key with the addresses of the forwarding header.
    fn examine(self, addresses: &[Option<Address>], key: Option<Address>, is_from_list: bool) -> Forwarding {
        // The visitor is the first public address. On an intranet there is none.
        let mut visitor = addresses.iter().position(|address| address.is_some_and(is_public));
        if visitor.is_none() && !key.is_some_and(is_public) {
            visitor = addresses.iter().position(Option::is_some);
        }
        let is_other_public = |address: &Address| Some(*address) != key && is_public(*address);
        let doubt = match self {
            Proxies::Count(_) if addresses.is_empty() => Some(Doubt::NoHeader),
            Proxies::Count(count) if addresses.len() < usize::from(count) => Some(Doubt::TooShort),
            _ if visitor.is_some_and(|at| addresses[at] != key) => {
                let is_key_to_the_right = visitor.is_some_and(|at| key.is_some() && addresses[at..].contains(&key));
                Some(if is_key_to_the_right { Doubt::LeftOfKey } else { Doubt::Unused })
            }
            Proxies::Private if is_from_list && addresses.iter().flatten().any(is_other_public) => {
                Some(Doubt::FirstOfSeveral)
            }
            _ => None,
        };
        let proxies = visitor.and_then(|at| u8::try_from(addresses.len() - at).ok()).map(|it| it.min(MAX_PROXIES));
        let suspect = if doubt == Some(Doubt::Unused) { visitor.and_then(|at| addresses[at]) } else { None };
        Forwarding { proxies, doubt, suspect, is_used: false }
    }
}

/// Looks for a visitor in the values of a line that the key was not taken from.
fn find_missed(candidates: &[Candidate<'_>], is_missed: impl Fn(&Address) -> bool, forwarding: &mut Forwarding) {
    for Candidate { origin, text } in candidates {
        match origin {
            Origin::Header { object, name }
                if is_set_by_cdn(name) && entries(text).next().flatten().is_some_and(|it| is_missed(&it)) =>
            {
                let name = object.map_or((*name).to_owned(), |object| format!("{object}.{name}"));
                forwarding.doubt = Some(Doubt::InField(name));
            }
            Origin::Unnamed if forwarding.doubt.is_none() => {
                forwarding.suspect = addresses_among_words(text).take(MAX_PROXIES.into()).find(&is_missed);
                forwarding.doubt = forwarding.suspect.map(|_| Doubt::Unnamed);
            }
            _ => {}
        }
    }
}

/// Returns the addresses of a forwarding header from left to right, and `None` for an entry such as `unknown`.
fn entries(header: &[u8]) -> impl Iterator<Item = Option<Address>> {
    let entries = header.split(|&byte| byte == b',').map(<[u8]>::trim_ascii).filter(|entry| !entry.is_empty());
    entries.map(|entry| {
        if entry.contains(&b'=') {
            Address::parse(COUNTED[1].client(None, entry).key.as_bytes())
        } else {
            Address::parse(entry)
        }
    })
}

/// Returns the addresses in a text such as `rt=0.012 xff="203.0.113.7"`. Those in URLs and versions do not count.
fn addresses_among_words(text: &[u8]) -> impl Iterator<Item = Address> {
    let words = text.split(|byte| !byte.is_ascii_alphanumeric() && !b".:/".contains(byte));
    let after_label = |word: &[u8]| Address::parse(&word[memchr(b':', word)? + 1..]);
    words
        .filter(|word| word.len() >= "1.1.1.1".len())
        .filter_map(move |it| Address::parse(it).or_else(|| after_label(it)))
        .filter(|address| !SHARED.contains(*address))
}

/// Returns whether a field is `CF-Connecting-IP` or `True-Client-IP`, which inner proxies pass on unchanged.
fn is_set_by_cdn(name: &str) -> bool {
    let has = |word: &[u8]| name.as_bytes().windows(word.len()).any(|part| part.eq_ignore_ascii_case(word));
    has(b"connecting") || has(b"true")
}

/// Returns the last request header that HAProxy captured and that holds an address, as in `{example.com|203.0.113.7}`.
/// Captures have no names. Response headers are in a second pair of braces.
pub(super) fn captured(text: &[u8]) -> Option<&[u8]> {
    let inner = &text[memchr(b'{', text)? + 1..];
    inner[..memchr(b'}', inner)?].rsplit(|&byte| byte == b'|').find(|header| has_address(header))
}

/// Returns whether a text is a forwarding header that names an address.
fn has_address(text: &[u8]) -> bool {
    entries(&with_spaces(text)).any(|entry| entry.is_some())
}

/// Returns whether an address belongs to a private network or to this machine.
pub(crate) fn is_private(address: &[u8]) -> bool {
    Address::parse(address).is_some_and(|address| !is_public(address))
}

fn is_public(address: Address) -> bool {
    !PRIVATE.contains(address)
}

/// Restores the spaces of a list. IIS logs them as `+`, and CloudFront as `%20` or `\x20`.
fn with_spaces(header: &[u8]) -> Cow<'_, [u8]> {
    if memchr3(b'+', b'%', b'\\', header).is_none() {
        return Cow::Borrowed(header);
    }
    let text = String::from_utf8_lossy(header).replace('+', " ").replace("%20", " ").replace("\\x20", " ");
    // nginx and Apache escape the quotes of a `Forwarded` header.
    Cow::Owned(text.replace("\\x22", "\"").replace("\\\"", "\"").into_bytes())
}

/// One setting of `trusted_proxies`, for both syntaxes of forwarding headers.
struct Trust {
    list: ByIp,
    rfc_7239: ByIp,
}

impl Trust {
    fn new(proxies: &TrustedProxies) -> Trust {
        let by_ip = |header: &str| {
            // The whole address is kept, because `--ipv6-prefix` is applied later.
            let options = ClientOptions {
                trusted_proxies: proxies.clone(),
                forwarding_field: header.to_owned(),
                ipv6_prefix: 128,
            };
            ByIp::new(&options).expect("the options are constants")
        };
        Trust { list: by_ip("x-forwarded-for"), rfc_7239: by_ip("forwarded") }
    }

    fn client(&self, peer: Option<Address>, header: &[u8]) -> Client {
        let is_rfc_7239 = header.rsplit(|&byte| byte == b',').next().is_some_and(|last| last.contains(&b'='));
        let by_ip = if is_rfc_7239 { &self.rfc_7239 } else { &self.list };
        by_ip.client(peer, &[header])
    }
}

/// A set of networks, matched as the middleware matches those of trusted proxies.
struct Networks(Trust);

impl Networks {
    fn new(networks: &[&str]) -> Networks {
        Networks(Trust::new(&TrustedProxies::Networks(networks.iter().map(|&network| network.to_owned()).collect())))
    }

    fn contains(&self, address: Address) -> bool {
        // A forwarding header is reported as untrusted exactly if its peer is outside the networks.
        !self.0.client(Some(address), b"-").untrusted_field
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_of_private_networks_are_known() {
        for address in ["10.0.0.5", "172.16.0.1:80", "192.168.1.1", "127.0.0.1", "169.254.0.9", "::1", "fd00::1"] {
            assert!(is_private(address.as_bytes()), "{address}");
        }
        for address in ["203.0.113.7", "172.15.0.1", "100.10.0.5", "2001:db8::1", "web1", "", "-"] {
            assert!(!is_private(address.as_bytes()), "{address}");
        }
    }
}
