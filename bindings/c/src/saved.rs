//! Save and restore.

use crate::clock::time;
use crate::failure::guarded;
use crate::limiter::{live, ratelimit_limiter};
use crate::memory::{self, OptionalBuffer, OutPtr};
use crate::status::ratelimit_status;
use core::ffi::c_void;

/// The result of ratelimit_restore.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ratelimit_restored {
    /// How many keys the limiter stores now. Keys that have their full limit again are left out.
    pub keys: u64,
    /// The number of policies that match no saved policy. Their counters start from zero.
    pub changed_policies: u64,
}

/// Serializes the state of all keys, for ratelimit_restore after a restart.
///
/// Query the length first, then call again with a buffer. Other threads can grow the state between the two calls, so
/// allocate some extra, and repeat both calls after RATELIMIT_BUFFER_TOO_SMALL.
///
/// Every later version can restore the bytes, in any language. A key of more than 64 bytes is saved as its SHA-256,
/// shorter ones as they are: protect the bytes like the keys.
///
/// - `buffer`: receives the bytes, without a NUL; NULL with a `capacity` of 0 to get the length only.
/// - `length`: receives how many bytes there are.
///
/// Fails with RATELIMIT_BUFFER_TOO_SMALL, RATELIMIT_NULL_POINTER, RATELIMIT_FREED, RATELIMIT_NOT_A_LIMITER,
/// RATELIMIT_UNSUPPORTED (a limiter with config.path: its file has the state).
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_save(
    limiter: *const ratelimit_limiter,
    buffer: *mut c_void,
    capacity: usize,
    length: *mut usize,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter, `capacity` bytes, and memory for a length.
        let (limiter, output, length) = unsafe {
            (live(limiter)?.in_memory()?, OptionalBuffer::new(buffer.cast(), capacity)?, OutPtr::new(length, "length")?)
        };
        let bytes = limiter.save();
        output.put(&bytes)?;
        length.put(bytes.len());
        Ok(())
    })
}

/// Replaces all keys with those that ratelimit_save wrote, in C or in another language.
///
/// The counters of a policy that has changed since then start from zero. The others are kept.
///
/// - `bytes`: `length` bytes, all that were saved.
/// - `now_ms`: as for ratelimit_check. Later timestamps in the saved state are clamped to it.
/// - `restored`: receives the result; may be NULL.
///
/// Fails with RATELIMIT_DAMAGED, RATELIMIT_NEWER_VERSION, RATELIMIT_TOO_MANY_KEYS, RATELIMIT_OUT_OF_RANGE (`now_ms`),
/// RATELIMIT_NULL_POINTER, RATELIMIT_TOO_LONG, RATELIMIT_FREED, RATELIMIT_NOT_A_LIMITER, RATELIMIT_UNSUPPORTED (a
/// limiter with config.path). Then the limiter is unchanged.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_restore(
    limiter: *mut ratelimit_limiter,
    bytes: *const c_void,
    length: usize,
    now_ms: u64,
    restored: *mut ratelimit_restored,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter and `length` bytes.
        let (limiter, bytes) =
            unsafe { (live(limiter)?.in_memory()?, memory::bytes(bytes, length, ["bytes", "length"])?) };
        let made = limiter.restore_at(bytes, time(limiter, now_ms))?;
        let changed_policies = made.changed_policies as u64;
        // SAFETY: the header requires NULL or memory for the result.
        unsafe { memory::put_if_wanted(restored, ratelimit_restored { keys: made.keys, changed_policies }) }
        Ok(())
    })
}
