//! Options by name.

use crate::failure::Failure;
use crate::memory::{self, Items};
use core::ffi::c_char;

/// An option by its language-independent name, with its value as a string, such as "max_waiters" and "100".
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct ratelimit_option {
    /// The name.
    pub name: *const c_char,
    /// The length of `name` in bytes, without a NUL.
    pub name_length: usize,
    /// The value, in UTF-8. The secret of a cluster can be any bytes.
    pub value: *const c_char,
    /// The length of `value` in bytes, without a NUL.
    pub value_length: usize,
}

/// Borrows the names and values of a config's options.
///
/// # Safety
/// A pointer that is not NULL points to `count` options, and each of those to its bytes.
pub(crate) unsafe fn named<'a>(
    first: *const ratelimit_option,
    count: usize,
) -> Result<Vec<(&'a str, &'a [u8])>, Failure> {
    // SAFETY: guaranteed by this function's safety contract.
    unsafe {
        let borrow = |option: ratelimit_option| {
            Ok((
                memory::text(option.name, option.name_length, ["option.name", "option.name_length"])?,
                memory::bytes(option.value.cast(), option.value_length, ["option.value", "option.value_length"])?,
            ))
        };
        Items::new(first, count, ["config.options", "config.option_count"])?.iter().map(borrow).collect()
    }
}
