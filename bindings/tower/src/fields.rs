//! Merges the rate limit headers into a response.

use http::header::{Entry, RETRY_AFTER};
use http::{HeaderMap, HeaderName, HeaderValue};
use ratelimit_core::http::{AttachedLimit, each_field};
use std::borrow::Cow;

// Constants are validated at compile time instead of per response.
const POLICY: HeaderName = HeaderName::from_static("ratelimit-policy");
const LIMIT: HeaderName = HeaderName::from_static("ratelimit");
const LEGACY: [HeaderName; 3] = [
    HeaderName::from_static("x-ratelimit-limit"),
    HeaderName::from_static("x-ratelimit-remaining"),
    HeaderName::from_static("x-ratelimit-reset"),
];

/// Writes the headers for these limits, outermost first.
///
/// The application may be proxying an upstream response. Upstream list items are kept after ours. Upstream legacy
/// headers win over ours, because a mix of numbers from two servers would be meaningless. So does a
/// `Retry-After` from `on_denied`.
#[inline(never)]
pub(crate) fn write(headers: &mut HeaderMap, limits: &[AttachedLimit<'_>]) {
    let mut has_legacy = None;
    each_field(limits, |name, value| match name {
        "ratelimit-policy" => put_first(headers, POLICY, value),
        "ratelimit" => put_first(headers, LIMIT, value),
        "retry-after" if headers.contains_key(RETRY_AFTER) => {}
        name => {
            let name = HeaderName::from_static(name);
            let is_legacy = LEGACY.contains(&name);
            let mut has_legacy =
                || *has_legacy.get_or_insert_with(|| LEGACY.iter().any(|legacy| headers.contains_key(legacy)));
            if !(is_legacy && has_legacy()) {
                put(headers, name, value);
            }
        }
    });
}

/// Prepends items to a list header.
fn put_first(headers: &mut HeaderMap, name: HeaderName, items: Cow<'_, [u8]>) {
    // Fails only if the header map is at its maximum size.
    match headers.try_entry(name) {
        Ok(Entry::Vacant(place)) => {
            if let Ok(value) = HeaderValue::try_from(items.into_owned()) {
                let _ = place.try_insert(value);
            }
        }
        Ok(Entry::Occupied(mut place)) => {
            let is_filled = |line: &&[u8]| !line.trim_ascii().is_empty();
            let theirs = place.iter().map(HeaderValue::as_bytes).filter(is_filled);
            let lines: Vec<&[u8]> = std::iter::once(&*items).chain(theirs).collect();
            if let Ok(value) = HeaderValue::try_from(lines.join(&b", "[..])) {
                place.insert(value);
            }
        }
        Err(_) => {}
    }
}

fn put(headers: &mut HeaderMap, name: HeaderName, value: Cow<'_, [u8]>) {
    if let Ok(value) = HeaderValue::try_from(value.into_owned()) {
        let _ = headers.try_insert(name, value);
    }
}
