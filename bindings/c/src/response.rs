//! Limits over HTTP: a whole response.

use crate::failure::guarded;
use crate::http::{content_type_text, parts, ratelimit_http_limit, read_attached};
use crate::key::ratelimit_part;
use crate::memory::{self, Items, OptionalBuffer, OutPtr};
use crate::status::ratelimit_status;
use core::ffi::c_char;
use ratelimit_core::http::{AttachedLimit, respond};
use std::ptr;

/// What the limits contribute to an HTTP response, from ratelimit_http_respond. The strings are NUL-terminated. All
/// except content_type point into the caller's buffer, and are NULL if that is NULL.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct ratelimit_http_response {
    /// The HTTP status of a denial: 429, or 503 if a saturated limit is configured for it. 0 if the request is allowed.
    pub status: u32,
    /// The content type of a denial's body, owned by the library. Empty if the request is allowed.
    pub content_type: *const c_char,
    /// The headers to set, whether allowed or denied: lines such as "retry-after: 30\r\n". Names are in lower case.
    pub fields: *const c_char,
    /// The body of a denial. Empty if the request is allowed.
    pub body: *const c_char,
    /// A message to log once: a policy was renamed in the headers because an earlier one has the same name. Usually
    /// empty.
    pub warning: *const c_char,
}

/// Builds the response for all limits on a request's route: its headers, and for a denial the status and body. The
/// result is the same in every language.
///
/// Policy names are made unique across all limits, ignoring case: a repeated name gets a number, such as "default-2".
/// To deny a request because it has no key, use ratelimit_http_refusal.
///
/// - `limits`: `count` of them, outermost first. A limit that did not check the request has a NULL decision, and its
///   names stay reserved. Only the last one with a decision can be a denial.
/// - `accept`: `accept_count` lines of the request's Accept; may be NULL if there are none. A client that does not
///   accept JSON gets plain text.
/// - `buffer`: receives the strings; NULL with a `capacity` of 0 to get the length only.
/// - `length`: receives how many bytes the strings need, NULs included; may be NULL.
/// - `response`: receives the result.
///
/// Fails as ratelimit_http_fields does.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_http_respond(
    limits: *const ratelimit_http_limit,
    count: usize,
    accept: *const ratelimit_part,
    accept_count: usize,
    buffer: *mut c_char,
    capacity: usize,
    length: *mut usize,
    response: *mut ratelimit_http_response,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires so many limits and lines, so much room, and a place for the result.
        let (limits, accept, output, response) = unsafe {
            let limits = Items::new(limits, count, ["limits", "count"])?.places();
            let limits: Vec<_> = limits.map(|limit| read_attached(limit)).collect::<Result<_, _>>()?;
            let accept = parts(accept, accept_count, ["accept", "accept_count"])?;
            (limits, accept, OptionalBuffer::new(buffer.cast(), capacity)?, OutPtr::new(response, "response")?)
        };
        let attached = limits.iter().map(|(terms, decision)| match decision {
            Some(decision) => AttachedLimit::new(terms, decision),
            None => AttachedLimit::not_asked(terms),
        });
        let made = respond(&attached.collect::<Vec<_>>(), &accept);
        let fields: String = made.fields.iter().flat_map(|(name, value)| [name, ": ", &**value, "\r\n"]).collect();
        let (status, content_type, body) = match made.refusal {
            Some(refusal) => (refusal.status, content_type_text(refusal.content_type), refusal.body),
            None => (0, c"", String::new()),
        };
        let texts = [fields, body, made.warning.unwrap_or_default(), String::new()];
        let starts = [0, texts[0].len() + 1, texts[0].len() + texts[1].len() + 2];
        let texts = texts.join("\0");
        output.put(texts.as_bytes())?;
        let [fields, body, warning] =
            starts.map(|start| if buffer.is_null() { ptr::null() } else { buffer.wrapping_add(start).cast_const() });
        let content_type = content_type.as_ptr();
        response.put(ratelimit_http_response { status: status.into(), content_type, fields, body, warning });
        // SAFETY: the header requires NULL or a length.
        unsafe { memory::put_if_wanted(length, texts.len()) }
        Ok(())
    })
}
