//! The last error of each thread.

use crate::failure::Failure;
use core::cell::UnsafeCell;
use core::ffi::c_char;
use core::fmt::{self, Write};

/// The offset of an error that is not about a policy string.
///
/// cbindgen:ignore
pub const RATELIMIT_NO_OFFSET: usize = usize::MAX;

/// A NUL-terminated string of fixed capacity. Longer input is truncated.
struct Line<const N: usize> {
    bytes: [u8; N],
    length: usize,
}

impl<const N: usize> Line<N> {
    const EMPTY: Line<N> = Line { bytes: [0; N], length: 0 };

    fn set(&mut self, text: impl fmt::Display) {
        self.length = 0;
        // This fails only if the line is full.
        let _ = write!(self, "{text}");
        self.bytes[self.length] = 0;
    }
}

impl<const N: usize> fmt::Write for Line<N> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for character in text.chars() {
            let end = self.length + character.len_utf8();
            if end >= N {
                return Err(fmt::Error);
            }
            character.encode_utf8(&mut self.bytes[self.length..end]);
            self.length = end;
        }
        Ok(())
    }
}

struct Last {
    message: Line<512>,
    field: Line<32>,
    offset: usize,
}

thread_local! {
    // It has no destructor, so it stays valid while the thread's other destructors run.
    static LAST: UnsafeCell<Last> =
        const { UnsafeCell::new(Last { message: Line::EMPTY, field: Line::EMPTY, offset: RATELIMIT_NO_OFFSET }) };
}

const _: () = assert!(!core::mem::needs_drop::<UnsafeCell<Last>>());

/// Stores an error until this thread's next one.
pub(crate) fn remember(failure: &Failure) {
    LAST.with(|last| {
        // SAFETY: only this thread uses the cell, and no call here uses it again.
        let last = unsafe { &mut *last.get() };
        last.message.set(failure);
        last.field.set(failure.field());
        last.offset = failure.offset().unwrap_or(RATELIMIT_NO_OFFSET);
    });
}

/// Returns the message of this thread's last error, in English and UTF-8. It names the field, its value and what is
/// allowed. Successful calls do not change it. It is empty if there was no error, and never NULL. It stays valid until
/// the thread's next error or its exit. Do not free it.
#[must_use]
#[unsafe(no_mangle)]
pub extern "C" fn ratelimit_last_error_message() -> *const c_char {
    // SAFETY: only this thread uses the cell, and there is no reference into it.
    LAST.with(|last| unsafe { (*last.get()).message.bytes.as_ptr().cast() })
}

/// Returns the name of the argument or field in this thread's last error, such as "cost" or "max_identities". It is the
/// same in every language: for a token bucket `limit` is "capacity" and `window_ms` is "refill_period_ms". Empty if
/// there is none, never NULL. It is valid as long as the message.
#[must_use]
#[unsafe(no_mangle)]
pub extern "C" fn ratelimit_last_error_field() -> *const c_char {
    // SAFETY: only this thread uses the cell, and there is no reference into it.
    LAST.with(|last| unsafe { (*last.get()).field.bytes.as_ptr().cast() })
}

/// Returns the byte offset of this thread's last error in a policy string, or RATELIMIT_NO_OFFSET if the error was not
/// about one.
#[must_use]
#[unsafe(no_mangle)]
pub extern "C" fn ratelimit_last_error_offset() -> usize {
    // SAFETY: only this thread uses the cell, and there is no reference into it.
    LAST.with(|last| unsafe { (*last.get()).offset })
}
