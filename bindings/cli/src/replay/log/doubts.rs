//! Signs that the key of a request is a proxy and not the visitor, and their counts in a log.

use ratelimit_core::http::Address;
use std::collections::BTreeMap;

/// Up to this many addresses can be a site's own servers or proxies. Visitors have more.
pub(crate) const FEW_ADDRESSES: usize = 4;

/// A reason to doubt the key of a request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Doubt {
    /// The forwarding header has another visitor than the key.
    Unused,
    /// The key is in the header, and another visitor is to the left of it.
    LeftOfKey,
    /// The key is the first of several public addresses, which the client can have forged.
    FirstOfSeveral,
    /// The header has fewer addresses than `--key forwarded:N` counts.
    TooShort,
    /// `--key forwarded` found no header.
    NoHeader,
    /// The field with this name has a visitor that the forwarding header lacks.
    InField(String),
    /// A value of unknown meaning has a public address.
    Unnamed,
    /// One of HAProxy's captured headers has an address. Captures have no names, so it can be the `Host`.
    Captured,
}

/// What became of a request's forwarding header.
#[derive(Debug, Default)]
pub(crate) struct Forwarding {
    /// The key is an address from the header.
    pub(crate) is_used: bool,
    /// The `N` with which `--key forwarded:N` selects the visitor.
    pub(super) proxies: Option<u8>,
    pub(super) doubt: Option<Doubt>,
    /// The address that the doubt is about, if it can also be that of a server.
    pub(super) suspect: Option<Address>,
}

/// The doubts about the requests of a log.
#[derive(Debug, Default)]
pub(crate) struct Doubts {
    /// The number of requests by doubt and by [`Forwarding::proxies`].
    pub(crate) requests: BTreeMap<(Option<Doubt>, Option<u8>), u64>,
    /// The first distinct values of [`Forwarding::suspect`].
    suspects: Vec<Address>,
}

impl Doubts {
    /// Counts a request.
    pub(crate) fn add(&mut self, forwarding: &Forwarding) {
        if forwarding.doubt.is_some() || forwarding.proxies.is_some() {
            *self.requests.entry((forwarding.doubt.clone(), forwarding.proxies)).or_default() += 1;
        }
        if let Some(address) = forwarding.suspect
            && !self.are_suspects_visitors()
            && !self.suspects.contains(&address)
        {
            self.suspects.push(address);
        }
    }

    /// Returns whether the suspect addresses are too many to be those of servers.
    pub(crate) fn are_suspects_visitors(&self) -> bool {
        self.suspects.len() > FEW_ADDRESSES
    }
}
