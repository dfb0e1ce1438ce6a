//! Check requests.

use crate::clock::{RATELIMIT_NOW, given_time, time};
use crate::decision::ratelimit_decision;
use crate::failure::{Failure, guarded, guarded_check};
use crate::key::{self, key, ratelimit_key};
use crate::limiter::{fast_path, live, ratelimit_limiter};
use crate::memory::{self, Items, OutPtr};
use crate::status::ratelimit_status;
use crate::store::Store;
use crate::warning::reported;
use ratelimit_core::driver::Operation;
use ratelimit_core::{Decision, Field, KeyRef};

/// How many keys are passed to core at once.
const BATCH: usize = 64;

/// Checks whether a request is within the limit, and takes `cost` permits if it is.
///
/// A denied request takes no permits, and its status is still RATELIMIT_OK: read decision->kind.
///
/// - `cost`: permits, 1 to 2^32 - 1.
/// - `now_ms`: milliseconds on the limiter's clock, 0 to 2^52 - 1, or RATELIMIT_NOW. Time never moves backwards for a
///   key, so never pass an untrusted time: one far in the future stalls keys until then.
/// - `decision`: receives the decision.
///
/// Fails with RATELIMIT_OUT_OF_RANGE (`cost`, `now_ms`), RATELIMIT_NULL_POINTER, RATELIMIT_UNKNOWN_VALUE,
/// RATELIMIT_TOO_LONG (`key`), RATELIMIT_FREED, RATELIMIT_NOT_A_LIMITER.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_check(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    cost: u64,
    now_ms: u64,
    decision: *mut ratelimit_decision,
) -> ratelimit_status {
    guarded_check(|| {
        // SAFETY: the header requires a limiter, a key, and memory for a decision.
        let given = unsafe { (fast_path(limiter), self::key(key).ok(), OutPtr::new(decision, "decision").ok()) };
        if let ((Some(limiter), Some(key), Some(out)), 1, RATELIMIT_NOW) = (given, cost, now_ms) {
            out.put(ratelimit_decision::in_memory(&limiter.check(key)));
            return Ok(());
        }
        // SAFETY: the header requires the same.
        unsafe { check(limiter, key, cost, now_ms, decision) }
    })
}

/// The general path: any arguments, any store, and error reporting. It is out of line to keep the fast path's machine
/// code short.
///
/// # Safety
/// As for [`ratelimit_check`].
#[inline(never)]
unsafe fn check(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    cost: u64,
    now_ms: u64,
    decision: *mut ratelimit_decision,
) -> Result<(), Failure> {
    // SAFETY: the caller promises a limiter, a key, and memory for a decision.
    let (limiter, key, out) = unsafe { (live(limiter)?, self::key(key)?, OutPtr::new(decision, "decision")?) };
    decide(limiter, key, cost, true, now_ms, out)
}

/// Checks each key in order, and takes `cost` permits from each one that is allowed. Keys may repeat.
///
/// - `keys`: `count` of them; may be NULL if `count` is 0.
/// - `cost`: permits for each key.
/// - `now_ms`: as for ratelimit_check. The clock is read once.
/// - `decisions`: receives `count` decisions; may be NULL if `count` is 0.
///
/// Fails as ratelimit_check does. Then no key has been checked.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_check_many(
    limiter: *mut ratelimit_limiter,
    keys: *const ratelimit_key,
    count: usize,
    cost: u64,
    now_ms: u64,
    decisions: *mut ratelimit_decision,
) -> ratelimit_status {
    guarded_check(|| {
        // SAFETY: the header requires a limiter, `count` keys, and memory for as many decisions.
        let (limiter, keys, outs) = unsafe {
            let keys = Items::new(keys, count, ["keys", "count"])?;
            (live(limiter)?, keys, OutPtr::several(decisions, count, ["decisions", "count"])?)
        };
        if now_ms != RATELIMIT_NOW {
            Field::NowMs.judge(now_ms)?;
        }
        for key in keys.iter() {
            // SAFETY: the header requires that a key points to its bytes.
            unsafe { key::borrow(key) }?;
        }
        // With no keys, core would never validate the cost.
        Field::Cost.judge(cost)?;
        let mut written = 0;
        let mut put = |decision: Decision| {
            // SAFETY: there is memory for as many decisions as there are keys.
            unsafe { outs.at(written) }.put((&decision).into());
            written += 1;
        };
        let Some(limiter) = limiter.handle.memory() else {
            // SAFETY: the header requires that a key points to its bytes.
            let keys: Vec<_> = keys.iter().map(|key| unsafe { key::borrow(key) }).collect::<Result<_, _>>()?;
            limiter.block(|handle| handle.start_many(&keys, cost, given_time(now_ms)))?.into_iter().for_each(put);
            return Ok(());
        };
        let (now_ms, mut batch) = (time(limiter, now_ms), [KeyRef::plain(&[]); BATCH]);
        for first in (0..count).step_by(BATCH) {
            let batch = &mut batch[..BATCH.min(count - first)];
            for (slot, key) in batch.iter_mut().zip(keys.from(first)) {
                // SAFETY: the header requires that a key points to its bytes.
                *slot = unsafe { key::borrow(key) }?;
            }
            limiter.check_each_at(batch, now_ms, cost, &mut put)?;
        }
        Ok(())
    })
}

/// Checks, or peeks if `take` is false, and writes the decision to the caller's memory.
#[inline(always)]
fn decide(
    store: &Store,
    key: KeyRef<'_>,
    cost: u64,
    take: bool,
    now_ms: u64,
    out: OutPtr<ratelimit_decision>,
) -> Result<(), Failure> {
    let decided = if take
        && now_ms == RATELIMIT_NOW
        && let Some(limiter) = store.handle.in_memory()
    {
        // Core reads the clock itself, at the best moment.
        limiter.check_with(key, cost, |warn| reported(store.callbacks.on_warning, warn))
    } else if let Some(limiter) = store.handle.memory() {
        if take { limiter.check_at(key, now_ms, cost) } else { limiter.peek_at(key, time(limiter, now_ms), cost) }
    } else {
        out.put((&store.block(move |handle| handle.decide(key, cost, take, given_time(now_ms)))?).into());
        return Ok(());
    };
    out.put(ratelimit_decision::in_memory(&decided?));
    Ok(())
}

/// Returns the decision that a check would make, without taking permits.
///
/// It reserves nothing, so another thread can take the permits before your next call. To take permits, call
/// ratelimit_check and use its decision.
///
/// Arguments and failures are those of ratelimit_check.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_peek(
    limiter: *const ratelimit_limiter,
    key: *const ratelimit_key,
    cost: u64,
    now_ms: u64,
    decision: *mut ratelimit_decision,
) -> ratelimit_status {
    guarded_check(|| {
        // SAFETY: the header requires a limiter, a key, and memory for a decision.
        let (limiter, key, out) = unsafe { (live(limiter)?, self::key(key)?, OutPtr::new(decision, "decision")?) };
        decide(limiter, key, cost, false, now_ms, out)
    })
}

/// Returns the largest cost that a check would allow now. That is 0 for a new key while the limiter is full.
///
/// Another thread can take permits before the next call.
///
/// - `now_ms`: as for ratelimit_check.
/// - `remaining`: receives the permits.
///
/// Fails with RATELIMIT_OUT_OF_RANGE (`now_ms`), and as ratelimit_check does for the others.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_remaining(
    limiter: *const ratelimit_limiter,
    key: *const ratelimit_key,
    now_ms: u64,
    remaining: *mut u32,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter, a key, and memory for a number.
        let (limiter, key, out) = unsafe { (live(limiter)?, self::key(key)?, OutPtr::new(remaining, "remaining")?) };
        out.put(limiter.run(Operation::Remaining(key), now_ms)?.permits());
        Ok(())
    })
}

/// Releases the permits of an allowed decision, unless its window has ended. A bucket gets them back up to its
/// capacity.
///
/// Other decisions release nothing. A key never rises above its limit, even if a decision is refunded twice.
///
/// - `key`: the key that was checked.
/// - `decision`: the whole decision of that check. The refund goes to the store or local fallback that counted it.
/// - `now_ms`: as for ratelimit_check.
/// - `refunded`: receives how many permits were refunded; may be NULL.
///
/// Fails with RATELIMIT_OUT_OF_RANGE (`now_ms`), RATELIMIT_UNKNOWN_VALUE (`decision`), and as ratelimit_check does for
/// the others.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_refund(
    limiter: *mut ratelimit_limiter,
    key: *const ratelimit_key,
    decision: *const ratelimit_decision,
    now_ms: u64,
    refunded: *mut u32,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a limiter, a key and a decision.
        let (limiter, key, given) = unsafe { (live(limiter)?, self::key(key)?, memory::read(decision, "decision")?) };
        let decision = given.to_core()?;
        let permits = limiter.run(Operation::Refund { key, decision }, now_ms)?.permits();
        // SAFETY: the header requires NULL or memory for a number.
        unsafe { memory::put_if_wanted(refunded, permits) }
        Ok(())
    })
}
