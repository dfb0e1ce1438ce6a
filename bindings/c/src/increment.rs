//! A custom store, implemented by a callback.

use core::ffi::{c_char, c_void};
use ratelimit_core::Hit;
use std::ffi::CString;

/// A custom store: atomically increments the counter of `key` in window number `window`, and writes its new value to
/// `count`. Returns 0 on success. Any other value is a store failure, and config.on_store_error decides the check.
///
/// `key` is short, printable ASCII, NUL-terminated, and valid until the callback returns. If the key is already in a
/// newer window, count the call in that one. The counter can be deleted from the Unix time `expires_at_ms` on.
///
/// It runs on the thread of the check, or on a library thread for an asynchronous call. No lock is held, so it must be
/// thread-safe. It must return normally, and should time out before config.deadline_ms. `context` is
/// config.increment_context.
pub type ratelimit_increment_fn = Option<
    unsafe extern "C" fn(
        context: *mut c_void,
        key: *const c_char,
        window: u64,
        expires_at_ms: u64,
        count: *mut u64,
    ) -> i32,
>;

/// The caller's function, if there is one, and its argument.
#[derive(Clone, Copy)]
pub(crate) struct Increment {
    pub(crate) function: ratelimit_increment_fn,
    pub(crate) context: *mut c_void,
}

// SAFETY: the header says that any thread may call the function with its context.
unsafe impl Send for Increment {}
// SAFETY: the header says that several threads may do so at once.
unsafe impl Sync for Increment {}

impl Increment {
    pub(crate) const NONE: Increment = Increment { function: None, context: core::ptr::null_mut() };

    pub(crate) fn count(&self, hit: &Hit) -> Result<u64, String> {
        let function = self.function.ok_or("config.increment is NULL")?;
        let (key, mut count) = (CString::new(hit.key.as_str()).unwrap_or_default(), 0);
        // SAFETY: the header requires a function that takes this context for as long as the limiter lives.
        match unsafe { function(self.context, key.as_ptr(), hit.window, hit.expires_at_ms, &mut count) } {
            0 if count > 0 => Ok(count),
            0 => Err("config.increment returned 0 and wrote no count".to_owned()),
            status => Err(format!("config.increment returned {status}")),
        }
    }
}
