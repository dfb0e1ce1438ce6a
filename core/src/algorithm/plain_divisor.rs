//! Plain division for builds without `std`. Wasm has no 128-bit multiplication, so the reciprocal method is slower
//! there.

use core::num::NonZeroU64;

#[derive(Clone, Copy)]
pub(super) struct Divisor(NonZeroU64);

impl Divisor {
    /// Prepares division by a number; 0 counts as 1.
    pub(super) fn new(number: u64) -> Divisor {
        Divisor(NonZeroU64::new(number).unwrap_or(NonZeroU64::MIN))
    }

    #[inline(always)]
    pub(super) fn get(&self) -> u64 {
        self.0.get()
    }

    /// Divides, rounding down.
    #[inline(always)]
    pub(super) fn divide(&self, dividend: u64) -> u64 {
        dividend / self.0
    }

    /// Divides, rounding up.
    #[inline(always)]
    pub(super) fn divide_up(&self, dividend: u64) -> u64 {
        dividend.div_ceil(self.get())
    }
}
