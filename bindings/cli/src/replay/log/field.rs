//! The fields of a request that a key or a cost can use.

/// The most proxies that `--key forwarded:N` can trust.
pub(crate) const MAX_PROXIES: u8 = 16;

/// One field of a request. Without a name, the usual names are tried.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Field {
    /// The address of the client. All its spellings are one key.
    Ip(Option<String>),
    /// The address of the client behind this many proxies, from a forwarding header.
    Forwarded(u8),
    /// The path, without its query.
    Path(Option<String>),
    /// The name of the user.
    User,
    /// The field with this name, unchanged.
    Named(String),
}
