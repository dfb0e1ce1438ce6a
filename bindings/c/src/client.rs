//! Options for finding the client of a request.

use crate::failure::Failure;
use crate::http::parts;
use crate::key::ratelimit_part;
use crate::memory;
use core::ffi::c_char;
use ratelimit_core::http::{ClientOptions, TrustedProxies};
use ratelimit_core::{Error, Field};

/// Controls how a client's IP address is found and turned into a key. Start from RATELIMIT_HTTP_CLIENT_OPTIONS_INIT,
/// which trusts no proxy. Without the macro, zero the struct and set `size` and `ipv6_prefix` = 64.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct ratelimit_http_client_options {
    /// sizeof(ratelimit_http_client_options).
    pub size: usize,
    /// How many proxies are in front of the server, 0 to 255. With 1 the peer is a proxy, and the last address that it
    /// wrote is the client's.
    pub trusted_hops: u64,
    /// Instead of trusted_hops: the proxies' networks and addresses, such as "10.0.0.0/8" or "2001:db8::7". NULL if
    /// there are none.
    pub trusted_networks: *const ratelimit_part,
    /// How many networks.
    pub trusted_network_count: usize,
    /// The header in which the proxies write the client's address; NULL for X-Forwarded-For. "Forwarded" is parsed
    /// according to RFC 7239, and any other header as a list of addresses.
    pub forwarding_field: *const c_char,
    /// The length of its name.
    pub forwarding_field_length: usize,
    /// How many bits of an IPv6 address identify the client's network, 32 to 128.
    pub ipv6_prefix: u64,
}

/// Reads options.
///
/// # Safety
/// A non-NULL pointer is valid for `size` bytes, and the pointers in the struct are valid for their lengths.
pub(crate) unsafe fn client_options(pointer: *const ratelimit_http_client_options) -> Result<ClientOptions, Failure> {
    let mut options = ClientOptions::default();
    if pointer.is_null() {
        return Ok(options);
    }
    // SAFETY: the caller promises options of the size that they say, and what they point at.
    let (given, networks, field) = unsafe {
        let given = memory::read_sized(pointer, ["options", "options.size"], "ratelimit_http_client_options")?;
        let fields = ["options.trusted_networks", "options.trusted_network_count"];
        let networks = parts(given.trusted_networks, given.trusted_network_count, fields)?;
        let fields = ["options.forwarding_field", "options.forwarding_field_length"];
        (given, networks, memory::bytes(given.forwarding_field.cast(), given.forwarding_field_length, fields)?)
    };
    options.trusted_proxies = match given.trusted_hops {
        hops if networks.is_empty() => TrustedProxies::Hops(hops),
        0 => TrustedProxies::Networks(networks.into_iter().map(text).collect()),
        _ => return Err(Error::malformed(Field::TrustedProxies, "hops and networks", "one of the two").into()),
    };
    if !given.forwarding_field.is_null() {
        options.forwarding_field = text(field);
    }
    options.ipv6_prefix = given.ipv6_prefix;
    Ok(options)
}

/// Converts bytes to a string. Invalid UTF-8 becomes U+FFFD, which core rejects in networks and header names.
fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}
