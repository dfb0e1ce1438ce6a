//! Limits over HTTP.

use crate::client::{client_options, ratelimit_http_client_options};
use crate::decision::ratelimit_decision;
use crate::failure::{Failure, guarded};
use crate::key::ratelimit_part;
use crate::memory::{self, Items, OptionalBuffer, OutPtr};
use crate::policy::{policies, ratelimit_policy};
use crate::status::ratelimit_status;
use core::ffi::{CStr, c_char};
use ratelimit_core::Decision;
use ratelimit_core::http::{
    Address, AttachedLimit, ByIp, FieldStyle, Outcome, Refusal, Statuses, Terms, TermsOptions, fields, header_key,
};

/// Selects the rate limit headers of a response.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ratelimit_http_style {
    /// RateLimit-Policy and RateLimit as in draft-ietf-httpapi-ratelimit-headers-12.
    RATELIMIT_HTTP_STANDARD = 0,
    /// The standard headers, plus X-RateLimit-Limit, -Remaining and -Reset (in seconds from now).
    RATELIMIT_HTTP_LEGACY = 1,
    /// No rate limit headers. A denial still has Retry-After.
    RATELIMIT_HTTP_OFF = 2,
}

/// A limiter's decision about a request, and how responses report the limiter. Start from RATELIMIT_HTTP_LIMIT_INIT,
/// then set policies and decision. Without the macro, zero the struct and also set `size` and `saturated_status` = 429.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct ratelimit_http_limit {
    /// sizeof(ratelimit_http_limit).
    pub size: usize,
    /// The limiter's policies.
    pub policies: *const ratelimit_policy,
    /// How many: 1 to RATELIMIT_MAX_POLICIES.
    pub policy_count: usize,
    /// The policies' names, in printable ASCII and without repetition; NULL for "default", or with several policies
    /// "default-0", "default-1" and so on.
    pub names: *const ratelimit_part,
    /// How many: one for each policy, or 0.
    pub name_count: usize,
    /// A ratelimit_http_style.
    pub fields: i32,
    /// The status for a saturated request: 429 or 503.
    pub saturated_status: u32,
    /// The limiter's decision. For ratelimit_http_respond it may be NULL, if this limit did not check the request.
    pub decision: *const ratelimit_decision,
}

/// An inclusive range of HTTP statuses, 100 to 999.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct ratelimit_http_statuses {
    /// The lowest status.
    pub first: u32,
    /// The highest status.
    pub last: u32,
}

/// Passed to ratelimit_http_refunds in place of a status when an inner limit denied the request.
pub const RATELIMIT_HTTP_REFUSED_WITHIN: u32 = u32::MAX;

/// Finds the client of a request and writes its key: an IPv4 address, or the network of an IPv6 address such as
/// "2001:db8:1:2::/64". Use the string as a ratelimit_key of kind RATELIMIT_KEY_PLAIN.
///
/// With trusted proxies the client has the rightmost address that is not a trusted proxy's. If an entry is not an
/// address, or no entry is left, the key is the address of the last trusted proxy. If no address is known, it is
/// "unknown".
///
/// - `options`: NULL for RATELIMIT_HTTP_CLIENT_OPTIONS_INIT.
/// - `peer`: the peer's address as text, with or without a port; NULL if there is none, as on a local socket.
/// - `lines`: the `line_count` values of the forwarding header, in order; may be NULL if there are none.
/// - `buffer`: receives the key and a NUL; 48 bytes are always enough. NULL with a `capacity` of 0 to get the length
///   only.
/// - `length`: receives the key's length, without the NUL; may be NULL.
/// - `untrusted_field`: receives whether the header was ignored because the peer is not trusted. Log that once: either
///   a client is spoofing its address, or a proxy is not configured. May be NULL.
///
/// Fails with RATELIMIT_OUT_OF_RANGE, RATELIMIT_MALFORMED (`trusted_proxies`, `forwarding_field`, `ipv6_prefix`),
/// RATELIMIT_CONFIG_SIZE, RATELIMIT_NULL_POINTER, RATELIMIT_TOO_LONG, RATELIMIT_BUFFER_TOO_SMALL.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_http_client(
    options: *const ratelimit_http_client_options,
    peer: *const ratelimit_part,
    lines: *const ratelimit_part,
    line_count: usize,
    buffer: *mut c_char,
    capacity: usize,
    length: *mut usize,
    untrusted_field: *mut bool,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires options, a peer or NULL, so many lines, and so much room.
        let (options, peer, lines, output) = unsafe {
            let peer = if peer.is_null() { None } else { Some(part(memory::read(peer, "peer")?, PEER)?) };
            (
                client_options(options)?,
                peer,
                parts(lines, line_count, LINES)?,
                OptionalBuffer::new(buffer.cast(), capacity)?,
            )
        };
        let client = ByIp::new(&options)?.client(peer.and_then(Address::parse), &lines);
        output.put_text(client.key.as_str())?;
        // SAFETY: the header requires NULL or room.
        unsafe {
            memory::put_if_wanted(length, client.key.as_str().len());
            memory::put_if_wanted(untrusted_field, client.untrusted_field);
        }
        Ok(())
    })
}

/// Writes the key for a header: its first non-empty value, trimmed of spaces and tabs.
///
/// - `lines`: `line_count` lines of the header, in order; may be NULL if there are none.
/// - `buffer`: receives the key's bytes, without a NUL; NULL with a `capacity` of 0 to get the length only. The sum of
///   the lines' lengths, plus 2 bytes for each line, is always enough.
/// - `length`: receives the key's length. If it is 0, the header is missing or empty, and the request has no key.
///
/// Fails with RATELIMIT_NULL_POINTER, RATELIMIT_TOO_LONG, RATELIMIT_BUFFER_TOO_SMALL.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_http_header_key(
    lines: *const ratelimit_part,
    line_count: usize,
    buffer: *mut core::ffi::c_void,
    capacity: usize,
    length: *mut usize,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires so many lines, so much room, and a length.
        let (lines, output, length) = unsafe {
            let output = OptionalBuffer::new(buffer.cast(), capacity)?;
            (parts(lines, line_count, LINES)?, output, OutPtr::new(length, "length")?)
        };
        let key = header_key(&lines).unwrap_or_default();
        output.put(&key)?;
        length.put(key.len());
        Ok(())
    })
}

/// Writes the rate limit headers of a response as lines, such as "retry-after: 30\r\n", for the limits that checked its
/// request. The result is the same in every language. ratelimit_http_respond also builds the status and body.
///
/// For a denial they include Retry-After if waiting helps, and X-RateLimit-Saturated if the limiter is full. Names are
/// in lower case.
///
/// - `limits`: `count` of them, outermost first. Only the last one can be a denial.
/// - `buffer`: receives the lines and a NUL; NULL with a `capacity` of 0 to get the length only.
/// - `length`: receives the length of the lines, without the NUL; may be NULL.
///
/// Fails with RATELIMIT_MALFORMED (`names`, `saturated_status`), RATELIMIT_OUT_OF_RANGE, RATELIMIT_BUCKET_TOO_LARGE,
/// RATELIMIT_SLIDING_LOG_TOO_LONG, RATELIMIT_POLICY_COUNT, RATELIMIT_UNKNOWN_VALUE, RATELIMIT_CONFIG_SIZE;
/// RATELIMIT_NULL_POINTER, RATELIMIT_TOO_LONG, RATELIMIT_BUFFER_TOO_SMALL.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_http_fields(
    limits: *const ratelimit_http_limit,
    count: usize,
    buffer: *mut c_char,
    capacity: usize,
    length: *mut usize,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires so many limits, and so much room.
        let (limits, output) = unsafe {
            let limits = Items::new(limits, count, ["limits", "count"])?.places();
            let limits: Vec<_> = limits.map(|limit| read(limit)).collect::<Result<_, _>>()?;
            (limits, OptionalBuffer::new(buffer.cast(), capacity)?)
        };
        let asked: Vec<_> = limits.iter().map(|(terms, decision)| AttachedLimit::new(terms, decision)).collect();
        let mut text = String::new();
        for (name, value) in fields(&asked) {
            text.extend([name, ": ", &*value, "\r\n"]);
        }
        output.put_text(&text)?;
        // SAFETY: the header requires NULL or a length.
        unsafe { memory::put_if_wanted(length, text.len()) }
        Ok(())
    })
}

/// Writes the status, content type and body of the response to a request that one limit denied. With several limits,
/// use ratelimit_http_respond.
///
/// - `limit`: the limit that denied the request; NULL to deny a request because it has no key.
/// - `accept`: `accept_count` lines of the request's Accept; may be NULL if there are none. A client that does not
///   accept JSON gets plain text.
/// - `status`: receives the status. If the request is allowed, it is 0 and the body is empty.
/// - `content_type`: receives the content type, which belongs to the library.
/// - `buffer`: receives the body and a NUL; NULL with a `capacity` of 0 to get the length only.
/// - `length`: receives the body's length, without the NUL; may be NULL.
///
/// Fails as ratelimit_http_fields does.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_http_refusal(
    limit: *const ratelimit_http_limit,
    accept: *const ratelimit_part,
    accept_count: usize,
    status: *mut u32,
    content_type: *mut *const c_char,
    buffer: *mut c_char,
    capacity: usize,
    length: *mut usize,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limit or NULL, so many lines, and memory for the results.
        let (limit, accept, output, outs) = unsafe {
            let limit = if limit.is_null() { None } else { Some(read(limit)?) };
            let accept = parts(accept, accept_count, ["accept", "accept_count"])?;
            let outs = (OutPtr::new(status, "status")?, OutPtr::new(content_type, "content_type")?);
            (limit, accept, OptionalBuffer::new(buffer.cast(), capacity)?, outs)
        };
        let refusal = match &limit {
            Some((terms, decision)) => terms.refusal(decision, &accept),
            None => Some(Refusal::missing_key(&accept)),
        };
        let (code, kind, body) = match &refusal {
            Some(refusal) => (refusal.status, content_type_text(refusal.content_type), refusal.body.as_str()),
            None => (0, c"", ""),
        };
        output.put_text(body)?;
        outs.0.put(code.into());
        outs.1.put(kind.as_ptr());
        // SAFETY: the header requires NULL or a length.
        unsafe { memory::put_if_wanted(length, body.len()) }
        Ok(())
    })
}

/// Returns whether to refund a request after its response: if the status is in one of the ranges, and always if an
/// inner limit denied it. If so, call ratelimit_refund, or ratelimit_undo after an inner denial.
///
/// - `ranges`: `count` of them; may be NULL if there are none.
/// - `status`: the status of the handler's response; RATELIMIT_HTTP_REFUSED_WITHIN if an inner limit denied the
///   request; 0 if there was no response.
/// - `refunds`: receives the result.
///
/// Fails with RATELIMIT_OUT_OF_RANGE, RATELIMIT_MALFORMED (`refund_if`), RATELIMIT_NULL_POINTER, RATELIMIT_TOO_LONG.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_http_refunds(
    ranges: *const ratelimit_http_statuses,
    count: usize,
    status: u32,
    refunds: *mut bool,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires so many ranges.
        let ranges = unsafe { Items::new(ranges, count, ["ranges", "count"]) }?;
        // SAFETY: the header requires memory for a bool.
        let out = unsafe { OutPtr::new(refunds, "refunds") }?;
        let ranges: Vec<_> = ranges.iter().map(|range| [range.first, range.last].map(u64::from)).collect();
        let outcome = match status {
            RATELIMIT_HTTP_REFUSED_WITHIN => Outcome::RefusedWithin,
            status => u16::try_from(status).map_or(Outcome::None, Outcome::Status),
        };
        out.put(Statuses::new(&ranges)?.refunds(outcome));
        Ok(())
    })
}

const PEER: [&str; 2] = ["peer.bytes", "peer.length"];
const LINES: [&str; 2] = ["lines", "line_count"];

/// Borrows the bytes of a part.
///
/// # Safety
/// The part points to its bytes, which do not change while they are borrowed.
pub(crate) unsafe fn part<'a>(part: ratelimit_part, fields: [&'static str; 2]) -> Result<&'a [u8], Failure> {
    // SAFETY: guaranteed by this function's safety contract.
    unsafe { memory::bytes(part.bytes, part.length, fields) }
}

/// Borrows the bytes of each part in an array.
///
/// # Safety
/// A pointer that is not NULL points to `count` parts, and each at its bytes.
pub(crate) unsafe fn parts<'a>(
    first: *const ratelimit_part,
    count: usize,
    fields: [&'static str; 2],
) -> Result<Vec<&'a [u8]>, Failure> {
    // SAFETY: the caller promises so many, and that each points to its bytes.
    unsafe {
        let parts = Items::new(first, count, fields)?.iter();
        parts.map(|given| part(given, ["part.bytes", "part.length"])).collect()
    }
}

/// Reads a limit that must have a decision.
///
/// # Safety
/// As for [`read_attached`].
unsafe fn read(pointer: *const ratelimit_http_limit) -> Result<(Terms, Decision), Failure> {
    // SAFETY: guaranteed by this function's safety contract.
    let (terms, decision) = unsafe { read_attached(pointer) }?;
    Ok((terms, decision.ok_or(Failure::Null { field: "limit.decision" })?))
}

/// Reads a limit. It has no decision if it did not check the request.
///
/// # Safety
/// A non-NULL pointer is valid for `size` bytes, and the pointers in the limit are valid for their lengths.
pub(crate) unsafe fn read_attached(pointer: *const ratelimit_http_limit) -> Result<(Terms, Option<Decision>), Failure> {
    // SAFETY: the caller promises a limit of the size that it says, so many policies and names, and a decision.
    let (limit, policies, names, decision) = unsafe {
        let limit = memory::read_sized(pointer, ["limit", "limit.size"], "ratelimit_http_limit")?;
        let policies = policies(limit.policies, limit.policy_count, ["limit.policies", "limit.policy_count"])?;
        let names = parts(limit.names, limit.name_count, ["limit.names", "limit.name_count"])?;
        let decision = match limit.decision.is_null() {
            true => None,
            false => Some(memory::read(limit.decision, "limit.decision")?.to_core()?),
        };
        (limit, policies, names, decision)
    };
    let fields = match limit.fields {
        0 => FieldStyle::Standard,
        1 => FieldStyle::Legacy,
        2 => FieldStyle::Off,
        value => {
            let known = "a ratelimit_http_style, 0 to 2";
            return Err(Failure::Unknown { field: "limit.fields", value: value.into(), known });
        }
    };
    let saturated_status = limit.saturated_status.into();
    // Invalid UTF-8 becomes characters that are not allowed in names.
    let names = names.into_iter().map(|name| String::from_utf8_lossy(name).into_owned()).collect();
    Ok((Terms::new(&policies, &TermsOptions { names, fields, saturated_status })?, decision))
}

/// Returns core's content type as a C string. A test compares the two.
pub(crate) fn content_type_text(text: &str) -> &'static CStr {
    match text {
        "application/problem+json" => c"application/problem+json",
        _ => c"text/plain; charset=utf-8",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_content_types_are_those_of_core() {
        for accept in [&[][..], &[b"text/html".as_slice()]] {
            let refusal = Refusal::missing_key(accept);
            assert_eq!(content_type_text(refusal.content_type).to_str(), Ok(refusal.content_type));
        }
    }
}
