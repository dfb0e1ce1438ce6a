//! Make and free a limiter.

use crate::config::{open, ratelimit_config};
use crate::failure::{Failure, guarded};
use crate::memory::OutPtr;
use crate::pending_waits::PendingWaits;
use crate::policy::stack;
use crate::status::ratelimit_status;
use crate::store::Store;
use crate::warning::{ForkWarner, WarningCallback};
use core::cell::UnsafeCell;
use core::ffi::c_char;
use core::mem::MaybeUninit;
use core::ptr;
use core::sync::atomic::{AtomicU64, Ordering};
use ratelimit_any::PerProcess;
use ratelimit_core::{Config, Limiter};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

/// A limiter. Make one and share it: all threads may use it at the same time.
#[derive(Debug)]
pub struct ratelimit_limiter {
    /// The memory holds a [`Slot`].
    _opaque: (),
}

#[repr(C)]
struct Slot {
    /// [`LIVE`] or [`DEAD`]. With any other value this is not a limiter. It is the first field, so it can be read if a
    /// pointer points to any 8 bytes.
    state: AtomicU64,
    contents: UnsafeCell<MaybeUninit<Contents>>,
}

/// The limiter and the function that receives warnings of forks.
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

/// Random numbers: other memory is very unlikely to contain them.
const LIVE: u64 = 0x9d3c_56e1_07b8_f24b;
const DEAD: u64 = 0x31f0_8a6d_c2e9_5475;

/// How many freed handles are kept before one is used again.
const QUARANTINE_LEN: usize = 1024;

/// Freed handles, oldest first. Their memory is never returned to the system, so the state of a freed limiter can
/// always be read. The oldest handle is used again when there are more than [`QUARANTINE_LEN`].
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
        // SAFETY: the handle is not live, and no other thread has it: it is new or was removed from the list.
        unsafe { (*slot.contents.get()).write(contents) };
        slot.state.store(LIVE, Ordering::Release);
        ptr::from_ref(slot).cast_mut().cast()
    }

    fn free(&'static self) -> Result<(), Failure> {
        // If several threads free it at once, only one continues.
        if self.state.swap(DEAD, Ordering::AcqRel) == DEAD {
            return Err(Failure::Freed);
        }
        // SAFETY: it was live, and only this thread changed that. The header forbids other calls at the same time, and the
        // tasks end before.
        unsafe {
            (*self.contents.get()).assume_init_ref().pending_waits.get(PendingWaits::default).end();
            (*self.contents.get()).assume_init_drop();
        }
        FREED.lock().unwrap_or_else(PoisonError::into_inner).push_back(self);
        Ok(())
    }
}

/// Returns the pointer that the caller gets, and has to free.
pub(crate) fn make(store: Store) -> *mut ratelimit_limiter {
    Slot::make(Contents::new(store))
}

/// Returns the handle of a limiter that is live.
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
    // SAFETY: the memory of a handle is never returned to the system. For other pointers the caller promises 8 bytes.
    match unsafe { &*state }.load(Ordering::Acquire) {
        // SAFETY: only handles begin with this number.
        LIVE => Ok(unsafe { &*limiter.cast() }),
        DEAD => Err(Failure::Freed),
        _ => Err(Failure::NotALimiter),
    }
}

/// Returns the content of a handle.
///
/// # Safety
/// As for [`slot`]. The limiter is not freed while the result is used.
#[inline]
unsafe fn contents<'a>(limiter: *const ratelimit_limiter) -> Result<&'a Contents, Failure> {
    // SAFETY: the caller promises the same.
    let slot = unsafe { slot(limiter) }?;
    // SAFETY: it is live, and the caller promises that it stays so.
    Ok(unsafe { (*slot.contents.get()).assume_init_ref() })
}

/// Returns the limiter for a call, after a warning if one is due.
///
/// # Safety
/// As for [`slot`]. The limiter is not freed before the call returns.
#[inline]
pub(crate) unsafe fn live<'a>(limiter: *const ratelimit_limiter) -> Result<&'a Store, Failure> {
    // SAFETY: the caller promises the same.
    let contents = unsafe { contents(limiter) }?;
    contents.warner.warn_if_due();
    Ok(&contents.store)
}

/// Returns the started waits of a limiter.
///
/// # Safety
/// As for [`live`].
pub(crate) unsafe fn pending_waits(limiter: *const ratelimit_limiter) -> Result<Arc<PendingWaits>, Failure> {
    // SAFETY: the caller promises the same.
    Ok(unsafe { contents(limiter) }?.pending_waits.get(PendingWaits::default))
}

/// Returns the limiter if it is live and in memory, and no warning is due.
///
/// # Safety
/// As for [`live`].
#[inline]
pub(crate) unsafe fn fast_path<'a>(limiter: *const ratelimit_limiter) -> Option<&'a Limiter> {
    // SAFETY: the caller promises the same.
    let contents = unsafe { contents(limiter) }.ok()?;
    contents.store.handle.memory().filter(|_| contents.warner.is_quiet())
}

/// Makes a limiter. Without a store it uses no thread and no file. It does not wait for a server or a cluster: see
/// ratelimit_ready. Free it with ratelimit_free.
///
/// - `config`: is copied. Only its functions and their contexts must stay valid.
/// - `limiter`: receives the limiter.
///
/// Fails with RATELIMIT_NULL_POINTER, RATELIMIT_CONFIG_SIZE, RATELIMIT_UNKNOWN_VALUE, RATELIMIT_POLICY_COUNT,
/// RATELIMIT_OUT_OF_RANGE, RATELIMIT_BUCKET_TOO_LARGE, RATELIMIT_SLIDING_LOG_TOO_LONG. With a store or options also with
/// RATELIMIT_MALFORMED, RATELIMIT_TOO_LONG, RATELIMIT_FILE_ERROR, RATELIMIT_FOREIGN_FILE,
/// RATELIMIT_FILE_IN_USE, RATELIMIT_NEWER_VERSION, RATELIMIT_UNSUPPORTED.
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

/// Makes a limiter from text, such as "5/second; 1000/day". It uses the system's clock and the default max_identities,
/// and gives no warnings. For other settings use ratelimit_policies_from_text and ratelimit_new.
///
/// - `text`: `length` bytes; a NUL at the end is not needed.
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
        // Not with `Options`, so that a program that links statically gets no code of the stores from here.
        out.put(make(Limiter::from_config(Config::stack(stack))?.into()));
        Ok(())
    })
}

/// Frees a limiter, and all its keys unless a view or its original still has them. NULL is allowed and does nothing.
///
/// Waits that ratelimit_consume_start has started with this pointer end before, with RATELIMIT_CLOSED.
///
/// No other call may use the limiter at the same time or later. Later calls return RATELIMIT_FREED. This is safe until
/// at least 1,024 more limiters have been freed; then the memory can belong to a new limiter.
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
