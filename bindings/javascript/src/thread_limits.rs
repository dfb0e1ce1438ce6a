//! The limits in a store that this thread has opened, for the test helpers.
//!
//! All threads share a limit's state, and a test runner may run another test file in each. The record is per thread and
//! not per engine, because that state outlives the engine of a reloaded package.

use ratelimit_any::Handle;
use ratelimit_core::driver::Limit;
use std::cell::RefCell;
use std::collections::HashMap;
use std::ptr;
use std::sync::Weak;

thread_local! {
    /// Keyed by address, which is not reused while a weak reference exists.
    static OPENED: RefCell<HashMap<usize, Weak<Limit>>> = RefCell::default();
}

/// Records a handle's limit if it has a store. Evicted limits are removed before the map grows.
pub(crate) fn record(handle: &Handle) {
    let Some(limit) = handle.weak_limit() else { return };
    OPENED.with_borrow_mut(|opened| {
        if opened.len() == opened.capacity() {
            opened.retain(|_, known| known.strong_count() > 0);
            opened.reserve(opened.len());
        }
        opened.insert(limit.as_ptr().addr(), limit);
    });
}

pub(crate) fn contains(limit: &Limit) -> bool {
    OPENED.with_borrow(|opened| opened.contains_key(&ptr::from_ref(limit).addr()))
}
