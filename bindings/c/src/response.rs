//! Limits over HTTP: a whole response.

use crate::failure::guarded;
use crate::http::{content_type_text, parts, ratelimit_http_limit, read_attached};
use crate::key::ratelimit_part;
use crate::memory::{self, Items, OptionalBuffer, OutPtr};
use crate::status::ratelimit_status;
use core::ffi::c_char;
use ratelimit_core::http::{AttachedLimit, respond};
use std::ptr;

/// What a response contains because of its limits, as ratelimit_http_respond writes it. The texts end in a NUL. Except
/// content_type, they are in the caller's buffer, and NULL if that is NULL.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct ratelimit_http_response {
    /// The status of a refusal: 429, or 503 if a saturated limit asks for it. 0 if the request is allowed.
    pub status: u32,
    /// The content type of the refusal's body, which belongs to the library. Empty if the request is allowed.
    pub content_type: *const c_char,
    /// The fields to set, also on a refusal: lines such as "retry-after: 30\r\n". Names are in lower case.
    pub fields: *const c_char,
    /// The body of a refusal. Empty if the request is allowed.
    pub body: *const c_char,
    /// A text to write to the log once: a policy is shown under another name than it was given, because an earlier
    /// policy has the same name. Empty if there is none.
    pub warning: *const c_char,
}

/// Writes what a response contains, for all limits that are attached to the request's route: its fields, and the status
/// and body of a refusal. The result is the same in every language.
///
/// Policy names are distinct across all limits, without regard to case: a name that an earlier policy has gets a
/// number, such as "default-2". For a request that is refused because it has no key, use ratelimit_http_refusal.
///
/// - `limits`: `count` of them, outermost first. A limit that was not asked has NULL as its decision: its names stay
///   reserved. Only the last one that was asked can have refused.
/// - `accept`: `accept_count` lines of the request's Accept; may be NULL if there are none. A client that does not
///   accept JSON gets plain text.
/// - `buffer`: receives the texts; NULL with a `capacity` of 0 to get the length only.
/// - `length`: receives how many bytes the texts need, NULs included; may be NULL.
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
