//! Views: other limits on the same counters.

use crate::failure::guarded;
use crate::limiter::{live, make, ratelimit_limiter};
use crate::memory::{self, OutPtr};
use crate::policy::{self, ratelimit_policy};
use crate::status::ratelimit_status;
use crate::store::Store;
use core::ffi::c_char;

/// Creates a view: a limiter that applies other limits, such as those of a customer's plan, to the same counters. It
/// shares the original's options, waiting calls and statistics. Creating a view does not query the store, so you can
/// create one per request.
///
/// A token bucket can have another capacity, and any rate that is at least the limiter's and a whole number of permits
/// per the limiter's period. Used permits stay used, and refill at the rate of the view that you call. Use one rate per
/// key at a time: a call through a faster view refills the key for all views. In a cluster, a bucket cannot change.
///
/// Free it with ratelimit_free, before or after the original. The callbacks of the original's config must stay valid
/// until both are freed. ratelimit_close closes both.
///
/// - `text`: a policy string of `length` bytes, such as "50/second; 80000/day", with the original's algorithms and
///   windows in the same order. The limit of a window can be higher, lower or 0.
/// - `view`: receives the view.
///
/// Fails as ratelimit_policies_from_text does, and with RATELIMIT_MALFORMED (`policies`), RATELIMIT_FREED,
/// RATELIMIT_NOT_A_LIMITER.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_with_limits(
    limiter: *mut ratelimit_limiter,
    text: *const c_char,
    length: usize,
    view: *mut *mut ratelimit_limiter,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter, `length` bytes, and memory for a pointer.
        let (original, text, view) = unsafe {
            (live(limiter)?, memory::bytes(text.cast(), length, ["text", "length"])?, OutPtr::new(view, "view")?)
        };
        let handle = original.handle.with_limits(&policy::as_text(text))?;
        view.put(make(Store { handle, ..*original }));
        Ok(())
    })
}

/// Creates a view from `count` policies: a limiter that applies them to the original's counters. They must have the
/// same algorithms and windows in the same order. Free the view with ratelimit_free; ratelimit_with_limits has the
/// details.
///
/// Fails as ratelimit_new does for its policies, and with RATELIMIT_MALFORMED (`policies`), RATELIMIT_FREED,
/// RATELIMIT_NOT_A_LIMITER.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_with_policies(
    limiter: *mut ratelimit_limiter,
    policies: *const ratelimit_policy,
    count: usize,
    view: *mut *mut ratelimit_limiter,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter, `count` policies, and memory for a pointer.
        let (original, policies, view) = unsafe {
            (live(limiter)?, policy::policies(policies, count, ["policies", "count"])?, OutPtr::new(view, "view")?)
        };
        view.put(make(Store { handle: original.handle.with_policies(&policies)?, ..*original }));
        Ok(())
    })
}

/// Finds out whether two limiters share their counters: both are views of one limiter, or have the same store URL, name
/// and policies. Middleware uses it to warn of a dry run that spends the permits of an enforced limit.
///
/// Fails with RATELIMIT_NULL_POINTER, RATELIMIT_FREED, RATELIMIT_NOT_A_LIMITER.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_shares_counters(
    limiter: *mut ratelimit_limiter,
    other: *mut ratelimit_limiter,
    are_shared: *mut bool,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires two limiters, and memory for a bool.
        let (own, its, out) = unsafe { (live(limiter)?, live(other)?, OutPtr::new(are_shared, "are_shared")?) };
        out.put(own.handle.shares_counters(&its.handle));
        Ok(())
    })
}
