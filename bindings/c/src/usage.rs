//! Usage.

use crate::clock::given_time;
use crate::failure::{Failure, guarded};
use crate::key::{key, ratelimit_key};
use crate::limiter::{live, ratelimit_limiter};
use crate::memory::OutPtr;
use crate::status::ratelimit_status;
use ratelimit_core::Usage;

/// What a key has used of one policy. A blocked key shows its state at the end of the block.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ratelimit_usage_t {
    /// The index of the policy.
    pub policy: u32,
    /// The limit or capacity of that policy.
    pub limit: u32,
    /// Permits that count against the key. Charges and views can put it above the limit. For a token bucket it is the
    /// missing permits, rounded up.
    pub used: u32,
    /// The limit minus `used`, or 0 if that is negative.
    pub remaining: u32,
    /// The time until a fixed window ends, even if it is unused. For other algorithms it is the time until `remaining`
    /// increases, or 0 if it cannot.
    pub reset_after_ms: u64,
    /// Whether the key is blocked, by ratelimit_block or a lockout.
    pub blocked: bool,
}

impl From<&Usage> for ratelimit_usage_t {
    fn from(usage: &Usage) -> ratelimit_usage_t {
        let Usage { policy, limit, used, remaining, reset_after_ms, blocked, .. } = *usage;
        ratelimit_usage_t { policy: policy.into(), limit, used, remaining, reset_after_ms, blocked }
    }
}

/// Returns what a key has used of each policy, for example for a usage page. It takes no permits and stores nothing.
/// With a store, the items are not an atomic snapshot.
///
/// - `now_ms`: as for ratelimit_check.
/// - `usage`: receives one item per policy, in order, and has room for `capacity`; RATELIMIT_MAX_POLICIES is always
///   enough.
/// - `count`: receives how many there are.
///
/// Fails with RATELIMIT_NOT_READY if the store is busy or has failed, whatever config.on_store_error says. Also fails
/// with RATELIMIT_UNSUPPORTED (config.increment), RATELIMIT_BUFFER_TOO_SMALL, and as ratelimit_remaining does.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_usage(
    limiter: *const ratelimit_limiter,
    key: *const ratelimit_key,
    now_ms: u64,
    usage: *mut ratelimit_usage_t,
    capacity: usize,
    count: *mut usize,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter, a key, room for `capacity` items, and a count.
        let (store, key, outs, count) = unsafe {
            let outs = OutPtr::several(usage, capacity, ["usage", "capacity"])?;
            (live(limiter)?, self::key(key)?, outs, OutPtr::new(count, "count")?)
        };
        let items = store.block(|handle| handle.start_usage(key, given_time(now_ms)))?;
        if items.len() > capacity {
            return Err(Failure::BufferTooSmall { capacity, length: items.len() });
        }
        for (index, item) in items.iter().enumerate() {
            // SAFETY: there is room for `capacity`, and there are no more.
            unsafe { outs.at(index) }.put(item.into());
        }
        count.put(items.len());
        Ok(())
    })
}
