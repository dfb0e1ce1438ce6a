//! Create and free a limiter.

use crate::config::{open, open_with, ratelimit_config};
use crate::failure::{Failure, guarded};
use crate::memory::{self, OutPtr};
use crate::pending_waits::PendingWaits;
use crate::policy::stack;
use crate::status::ratelimit_status;
use crate::store::{HostCallbacks, Store};
use crate::warning::{ForkWarner, WarningCallback};
use core::cell::UnsafeCell;
use core::ffi::c_char;
use core::mem::MaybeUninit;
use core::ptr;
use core::sync::atomic::{AtomicU64, Ordering};
use ratelimit_any::{Options, PerProcess};
use ratelimit_core::driver::{warn_of_small_buckets, warn_when_full};
use ratelimit_core::{Config, Limiter};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

/// A rate limiter. It is thread-safe: create it once and share it.
#[derive(Debug)]
pub struct ratelimit_limiter {
    /// The memory holds a [`Slot`].
    _opaque: (),
}

#[repr(C)]
struct Slot {
    /// [`LIVE`] or [`DEAD`]; any other value means that this is not a limiter. It comes first, so that validating a
    /// pointer reads only 8 bytes.
    state: AtomicU64,
    contents: UnsafeCell<MaybeUninit<Contents>>,
}

/// What a live slot holds: the limiter, its fork detection and its pending asynchronous calls.
pub(crate) struct Contents {
    store: Store,
    warner: ForkWarner,
    pending_waits: PerProcess<PendingWaits>,
}

impl Contents {
    fn new(store: Store) -> Contents {
        // If the processes share the limit after a fork, there is no warning.
        let warner =
            ForkWarner::new(if store.handle.is_shared() { WarningCallback::NONE } else { store.callbacks.on_warning });
        Contents { store, warner, pending_waits: PerProcess::new() }
    }
}

// SAFETY: the content is shared only while the state is LIVE. Only the thread that makes or frees the limiter changes
// it.
unsafe impl Sync for Slot {}

/// Magic numbers, which other memory is very unlikely to contain.
const LIVE: u64 = 0x9d3c_56e1_07b8_f24b;
const DEAD: u64 = 0x31f0_8a6d_c2e9_5475;

/// How many freed slots are quarantined before one is reused.
const QUARANTINE_LEN: usize = 1024;

/// Freed slots, oldest first. They are never deallocated, so a use after free can be detected safely. The oldest is
/// reused once there are more than [`QUARANTINE_LEN`].
static FREED: Mutex<VecDeque<&'static Slot>> = Mutex::new(VecDeque::new());

impl Slot {
    fn make(contents: Contents) -> *mut ratelimit_limiter {
        let mut freed = FREED.lock().unwrap_or_else(PoisonError::into_inner);
        let oldest = if freed.len() > QUARANTINE_LEN { freed.pop_front() } else { None };
        drop(freed);
        let slot = oldest.unwrap_or_else(|| {
            let contents = UnsafeCell::new(MaybeUninit::uninit());
            Box::leak(Box::new(Slot { state: AtomicU64::new(DEAD), contents }))
        });
        // SAFETY: the slot is not live, and no other thread has it: it is new or was removed from the list.
        unsafe { (*slot.contents.get()).write(contents) };
        slot.state.store(LIVE, Ordering::Release);
        ptr::from_ref(slot).cast_mut().cast()
    }

    fn free(&'static self) -> Result<(), Failure> {
        // If several threads free it at once, only one continues.
        if self.state.swap(DEAD, Ordering::AcqRel) == DEAD {
            return Err(Failure::Freed);
        }
        // SAFETY: it was live, and only this thread changed that. The header forbids concurrent calls, and `end` waits
        // for the asynchronous ones before the drop.
        unsafe {
            (*self.contents.get()).assume_init_ref().pending_waits.get(PendingWaits::default).end();
            (*self.contents.get()).assume_init_drop();
        }
        FREED.lock().unwrap_or_else(PoisonError::into_inner).push_back(self);
        Ok(())
    }
}

/// Moves a limiter into a slot, and returns the pointer that the caller must free.
pub(crate) fn make(store: Store) -> *mut ratelimit_limiter {
    ratelimit_core::driver::process_randomness();
    Slot::make(Contents::new(store))
}

/// Returns the slot of a live limiter.
///
/// # Safety
/// A pointer that is not NULL is from [`Slot::make`], or points to 8 readable bytes.
#[inline]
unsafe fn slot(limiter: *const ratelimit_limiter) -> Result<&'static Slot, Failure> {
    let state: *const AtomicU64 = limiter.cast();
    if state.is_null() {
        return Err(Failure::Null { field: "limiter" });
    }
    if !state.is_aligned() {
        return Err(Failure::NotALimiter);
    }
    // SAFETY: slots are never deallocated. For other pointers the caller promises 8 bytes.
    match unsafe { &*state }.load(Ordering::Acquire) {
        // SAFETY: only slots begin with this number.
        LIVE => Ok(unsafe { &*limiter.cast() }),
        DEAD => Err(Failure::Freed),
        _ => Err(Failure::NotALimiter),
    }
}

/// Returns the contents of a live limiter's slot.
///
/// # Safety
/// As for [`slot`]. The limiter is not freed while the result is used.
#[inline]
unsafe fn contents<'a>(limiter: *const ratelimit_limiter) -> Result<&'a Contents, Failure> {
    // SAFETY: guaranteed by this function's safety contract.
    let slot = unsafe { slot(limiter) }?;
    // SAFETY: it is live, and the caller promises that it stays so.
    Ok(unsafe { (*slot.contents.get()).assume_init_ref() })
}

/// Returns the limiter for a call, after reporting a fork if there has been one.
///
/// # Safety
/// As for [`slot`]. The limiter is not freed before the call returns.
#[inline]
pub(crate) unsafe fn live<'a>(limiter: *const ratelimit_limiter) -> Result<&'a Store, Failure> {
    // SAFETY: guaranteed by this function's safety contract.
    let contents = unsafe { contents(limiter) }?;
    contents.warner.warn_if_due();
    Ok(&contents.store)
}

/// Returns the pending asynchronous calls of a limiter.
///
/// # Safety
/// As for [`live`].
pub(crate) unsafe fn pending_waits(limiter: *const ratelimit_limiter) -> Result<Arc<PendingWaits>, Failure> {
    // SAFETY: guaranteed by this function's safety contract.
    Ok(unsafe { contents(limiter) }?.pending_waits.get(PendingWaits::default))
}

/// Returns the limiter if the fast path applies: it is live and in memory, and there is no fork to report.
///
/// # Safety
/// As for [`live`].
#[inline]
pub(crate) unsafe fn fast_path<'a>(limiter: *const ratelimit_limiter) -> Option<&'a Limiter> {
    // SAFETY: guaranteed by this function's safety contract.
    let contents = unsafe { contents(limiter) }.ok()?;
    contents.store.handle.memory().filter(|_| contents.warner.is_quiet())
}

/// Creates a limiter from a config. Without a store it uses no thread and no file. It does not wait for a server or a
/// cluster; ratelimit_ready does. Free it with ratelimit_free.
///
/// - `config`: is copied. Only its callbacks and their contexts must stay valid.
/// - `limiter`: receives the limiter.
///
/// Fails with RATELIMIT_NULL_POINTER, RATELIMIT_CONFIG_SIZE, RATELIMIT_UNKNOWN_VALUE, RATELIMIT_POLICY_COUNT,
/// RATELIMIT_OUT_OF_RANGE, RATELIMIT_BUCKET_TOO_LARGE, RATELIMIT_SLIDING_LOG_TOO_LONG. With a store or options also
/// with RATELIMIT_MALFORMED, RATELIMIT_TOO_LONG, RATELIMIT_FILE_ERROR, RATELIMIT_FOREIGN_FILE, RATELIMIT_FILE_IN_USE,
/// RATELIMIT_NEWER_VERSION, RATELIMIT_UNSUPPORTED.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_new(
    config: *const ratelimit_config,
    limiter: *mut *mut ratelimit_limiter,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires a config and memory for a pointer.
        let (out, store) = unsafe { (OutPtr::new(limiter, "limiter")?, open(config)?) };
        out.put(make(store));
        Ok(())
    })
}

/// Creates an in-memory limiter from a policy string, such as "5/second; 1000/day". It uses the system clock and the
/// default max_identities, and reports no warnings. For a store, use ratelimit_open. For other settings, use
/// ratelimit_policies_from_text and ratelimit_new.
///
/// - `text`: `length` bytes; it need not be NUL-terminated.
/// - `limiter`: receives the limiter.
///
/// Fails as ratelimit_policies_from_text does.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_new_from_text(
    text: *const c_char,
    length: usize,
    limiter: *mut *mut ratelimit_limiter,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires `length` bytes and memory for a pointer.
        let (out, stack) = unsafe { (OutPtr::new(limiter, "limiter")?, stack(text, length)?) };
        // Avoid `Options`, so that a statically linked program does not pull in the stores through this function.
        let limiter = Limiter::from_config(Config::stack(stack))?;
        let warn = |text: &str| WarningCallback::NONE.report_or_defer(text);
        warn_of_small_buckets(limiter.policies(), &warn);
        warn_when_full(&limiter, warn);
        out.put(make(limiter.into()));
        Ok(())
    })
}

/// Creates a limiter in a store from a policy string, a name and a URL. Limiters with the same three share their
/// counters. It does not wait for a server or a cluster; ratelimit_ready does. Free it with ratelimit_free.
///
/// It uses the default options: while the store is down, each process enforces the limit by itself. To set
/// on_store_error or other options, use ratelimit_policies_from_text and ratelimit_new.
///
/// - `text`: the policy string, such as "5/second; 1000/day", in `length` bytes.
/// - `name`: identifies the limit in its store, in `name_length` bytes of UTF-8.
/// - `store`: the URL, in `store_length` bytes of UTF-8: "memory://", "file:///run/app/limits", "redis://host:6379/0",
///   "postgres://user@host/db" or "cluster://a:7946,b:7946".
/// - `limiter`: receives the limiter.
///
/// Fails as ratelimit_policies_from_text does, and as ratelimit_new does with a store.
#[must_use]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_open(
    text: *const c_char,
    length: usize,
    name: *const c_char,
    name_length: usize,
    store: *const c_char,
    store_length: usize,
    limiter: *mut *mut ratelimit_limiter,
) -> ratelimit_status {
    guarded(|| {
        // SAFETY: the header requires strings of these lengths, and memory for a pointer.
        let (out, stack, name, url) = unsafe {
            (
                OutPtr::new(limiter, "limiter")?,
                stack(text, length)?,
                memory::text(name, name_length, ["name", "name_length"])?,
                memory::text(store, store_length, ["store", "store_length"])?,
            )
        };
        out.put(make(open_with(Options::new().name(name).address(url), &stack, HostCallbacks::NONE)?));
        Ok(())
    })
}

/// Frees a limiter, and all its keys unless a view or its original still has them. NULL is allowed and does nothing.
///
/// Asynchronous calls that were started through this pointer complete first, with RATELIMIT_CLOSED. If a completion
/// callback frees the limiter, their callbacks run inside this call.
///
/// No other call may use the limiter concurrently or afterwards. As a safeguard, later calls return RATELIMIT_FREED
/// until at least 1,024 more limiters have been freed. After that, the memory can belong to a new limiter.
///
/// Fails with RATELIMIT_FREED, RATELIMIT_NOT_A_LIMITER.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn ratelimit_free(limiter: *mut ratelimit_limiter) -> ratelimit_status {
    guarded(|| {
        if limiter.is_null() {
            return Ok(());
        }
        // SAFETY: the header requires a pointer from ratelimit_new.
        unsafe { slot(limiter) }?.free()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::calls::*;
    use crate::clock::RATELIMIT_NOW;
    use crate::decision::ratelimit_decision;
    use crate::error::ratelimit_last_error_message;
    use crate::housekeeping::ratelimit_sweep;
    use crate::key::{ratelimit_key, ratelimit_key_kind};
    use core::ffi::CStr;
    use ratelimit_core::{Clock, Policy};

    /// Makes a limiter whose clock panics. A clock in C cannot do that.
    fn panicking() -> *mut ratelimit_limiter {
        let config = Config::stack(Policy::parse_stack("5/minute").unwrap());
        let clock = Clock::from_fn(|| panic!("the clock is broken"));
        make(Limiter::from_config(config.clock(clock)).unwrap().into())
    }

    #[test]
    fn a_panic_becomes_a_status_and_leaves_the_answers_and_the_limiter() {
        let limiter = panicking();
        let key = ratelimit_key {
            bytes: c"ada".as_ptr().cast(),
            length: 3,
            kind: ratelimit_key_kind::RATELIMIT_KEY_PLAIN as i32,
        };
        let keys = [key, key];
        let untouched = ratelimit_decision {
            kind: -1,
            policy: 7,
            limit: 7,
            remaining: 7,
            cost: 7,
            reserved: 7,
            reset_after_ms: 7,
            retry_after_ms: 7,
            at_ms: 7,
        };
        let allowed = ratelimit_decision { kind: 0, policy: 0, ..untouched };
        let (mut decisions, mut permits, mut rows) = ([untouched; 2], 7_u32, 7_u64);
        let now = RATELIMIT_NOW;
        // SAFETY: each pointer is to what it says.
        let statuses = unsafe {
            [
                ratelimit_check(limiter, &key, 1, now, &mut decisions[0]),
                ratelimit_check_many(limiter, keys.as_ptr(), 2, 1, now, decisions.as_mut_ptr()),
                ratelimit_peek(limiter, &key, 1, now, &mut decisions[0]),
                ratelimit_remaining(limiter, &key, now, &mut permits),
                ratelimit_refund(limiter, &key, &allowed, now, &mut permits),
                ratelimit_sweep(limiter, now, &mut rows),
            ]
        };
        assert_eq!(statuses, [ratelimit_status::RATELIMIT_PANICKED; 6]);
        assert_eq!((decisions, permits, rows), ([untouched; 2], 7, 7));
        // SAFETY: the message ends in a NUL.
        let message = unsafe { CStr::from_ptr(ratelimit_last_error_message()) };
        assert_eq!(message, c"the library has a bug: the clock is broken");
        // SAFETY: each pointer is to what it says.
        let after = unsafe { [ratelimit_check(limiter, &key, 1, 0, &mut decisions[0]), ratelimit_free(limiter)] };
        assert_eq!(after, [ratelimit_status::RATELIMIT_OK; 2]);
        assert_eq!((decisions[0].kind, decisions[0].remaining), (0, 4));
    }
}
