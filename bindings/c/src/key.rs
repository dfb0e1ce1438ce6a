//! Keys.

use crate::failure::{Failure, guarded_check};
use crate::memory::{self, Buffer, Items, OutPtr};
use crate::status::ratelimit_status;
use core::ffi::c_void;
use ratelimit_core::{AsKey, Key, KeyRef};

/// The kinds of keys.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ratelimit_key_kind {
    /// Any bytes: an address, a name.
    RATELIMIT_KEY_PLAIN = 0,
    /// A composite key from ratelimit_key_join. It never equals a plain key, even one with the same bytes.
    RATELIMIT_KEY_PARTS = 1,
}

/// A rate limit key, such as an IP address, a user or an API token. The library keeps no pointer to it after the call.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct ratelimit_key {
    /// Any bytes, NUL included. Use UTF-8 for text, so that the key is the same in other languages. May be NULL if
    /// `length` is 0.
    pub bytes: *const c_void,
    /// How many bytes. 0 is allowed: all empty keys share one limit.
    pub length: usize,
    /// A ratelimit_key_kind.
    pub kind: i32,
}

/// Bytes with their length, such as one part of a key.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct ratelimit_part {
    /// The bytes. May be NULL if `length` is 0.
    pub bytes: *const c_void,
    /// How many bytes.
    pub length: usize,
}

/// Reads a key.
///
/// # Safety
/// A pointer that is not NULL points to a key, and that at its bytes, which do not change while they are borrowed.
#[inline]
pub(crate) unsafe fn key<'a>(pointer: *const ratelimit_key) -> Result<KeyRef<'a>, Failure> {
    if pointer.is_null() {
        return Err(Failure::Null { field: "key" });
    }
    // Load each field separately. The caller has just stored them separately, so one load of two adjacent fields would
    // defeat store forwarding and stall.
    // SAFETY: the caller promises a key whose pointer is valid for its length.
    // SAFETY: the caller promises a key, and that at its bytes.
    unsafe {
        borrow(ratelimit_key {
            bytes: (&raw const (*pointer).bytes).read_unaligned(),
            length: (&raw const (*pointer).length).read_unaligned(),
            kind: (&raw const (*pointer).kind).read_unaligned(),
        })
    }
}

/// Borrows the bytes of a key.
///
/// # Safety
/// The key points to its bytes, which do not change while they are borrowed.
#[inline]
pub(crate) unsafe fn borrow<'a>(key: ratelimit_key) -> Result<KeyRef<'a>, Failure> {
    // SAFETY: guaranteed by this function's safety contract.
    let bytes = unsafe { memory::bytes(key.bytes, key.length, ["key.bytes", "key.length"]) }?;
    match key.kind {
        0 => Ok(KeyRef::plain(bytes)),
        1 => Ok(KeyRef::parts(bytes)),
        kind => Err(Failure::Unknown {
            field: "key.kind",
            value: kind.into(),
            known: "RATELIMIT_KEY_PLAIN (0) or RATELIMIT_KEY_PARTS (1)",
        }),
    }
}

/// Builds a composite key from parts. Different lists never collide: ("a", "bc") differs from ("ab", "c").
///
/// Use the bytes as a ratelimit_key of kind RATELIMIT_KEY_PARTS. They are the same in every language. The sum of the
/// parts' lengths, plus 21 bytes for each part, is always enough as `capacity`.
///
/// - `parts`: `count` of them; may be NULL if `count` is 0, which is allowed.
/// - `buffer`: receives the bytes, without a NUL.
/// - `length`: receives how many there are.
///
/// Fails with RATELIMIT_NULL_POINTER, RATELIMIT_TOO_LONG, RATELIMIT_BUFFER_TOO_SMALL.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_key_join(
    parts: *const ratelimit_part,
    count: usize,
    buffer: *mut c_void,
    capacity: usize,
    length: *mut usize,
) -> ratelimit_status {
    guarded_check(|| {
        // SAFETY: the header requires `count` parts, `capacity` bytes and a length.
        let (parts, buffer, length) = unsafe {
            let parts = Items::new(parts, count, ["parts", "count"])?;
            (parts, Buffer::new(buffer.cast(), capacity)?, OutPtr::new(length, "length")?)
        };
        let mut borrowed: Vec<&[u8]> = Vec::new();
        let mut least: usize = 0;
        for part in parts.iter() {
            // SAFETY: the header requires that a part points to its bytes.
            let part = unsafe { memory::bytes(part.bytes, part.length, ["part.bytes", "part.length"]) }?;
            // Each part adds at least a digit and a colon. Check after every part: parts can alias, so their total
            // length can exceed the address space.
            least = least.saturating_add(part.len()).saturating_add(2);
            buffer.fits(least)?;
            borrowed.push(part);
        }
        let joined = Key::parts(&borrowed);
        let bytes = joined.as_key().bytes();
        buffer.put(bytes)?;
        length.put(bytes.len());
        Ok(())
    })
}
