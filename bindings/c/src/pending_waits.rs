//! Tracks a limiter's asynchronous calls. They use its callbacks, so freeing the limiter must wait for them.

use crate::callbacks::run_pending;
use crate::store::HostCallbacks;
use crate::sync::lock;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex};
use std::task::Waker;
use std::time::Duration;

static NEXT_GUARD: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// The guards of the completion callbacks that this thread is in. There are several if one frees a limiter.
    static RUNNING: RefCell<Vec<u64>> = const { RefCell::new(Vec::new()) };
}

#[derive(Default)]
pub(crate) struct PendingWaits {
    by_guard: Mutex<BTreeMap<u64, Waker>>,
    changed: Condvar,
    is_freed: AtomicBool,
}

impl PendingWaits {
    /// Cancels the waits, and blocks until their callbacks have returned, except those that this thread is in. It does
    /// not close the limiter: its views remain usable, and a wait for several limiters can be queued on another one.
    pub(crate) fn end(&self) {
        self.is_freed.store(true, Ordering::Release);
        lock(&self.by_guard).values().for_each(Waker::wake_by_ref);
        let own = RUNNING.try_with(|running| running.borrow().clone()).unwrap_or_default();
        let has_others = |guards: &mut BTreeMap<u64, Waker>| guards.keys().any(|guard| !own.contains(guard));
        while has_others(&mut lock(&self.by_guard)) {
            // This may be running inside a callback, with this limiter's callbacks queued behind it.
            run_pending();
            drop(self.changed.wait_timeout_while(lock(&self.by_guard), Duration::from_millis(5), has_others));
        }
    }
}

/// Keeps the caller's callbacks valid for an asynchronous call: `ratelimit_free` blocks while this guard exists.
pub(crate) struct WaitGuard {
    pub(crate) callbacks: HostCallbacks,
    limiters: Vec<Arc<PendingWaits>>,
    waker: Waker,
    id: u64,
}

impl WaitGuard {
    pub(crate) fn new(limiters: Vec<Arc<PendingWaits>>, callbacks: HostCallbacks, waker: Waker) -> WaitGuard {
        let id = NEXT_GUARD.fetch_add(1, Ordering::Relaxed);
        for pending_waits in &limiters {
            lock(&pending_waits.by_guard).insert(id, waker.clone());
        }
        WaitGuard { callbacks, limiters, waker, id }
    }

    /// Runs the completion callback, which may free the limiter.
    pub(crate) fn complete(self, callback: impl FnOnce()) {
        RUNNING.with_borrow_mut(|running| running.push(self.id));
        callback();
        RUNNING.with_borrow_mut(Vec::pop);
    }

    /// Returns whether `ratelimit_free` waits for this.
    pub(crate) fn is_freed(&self) -> bool {
        self.limiters.iter().any(|pending_waits| pending_waits.is_freed.load(Ordering::Acquire))
    }
}

impl Clone for WaitGuard {
    fn clone(&self) -> WaitGuard {
        WaitGuard::new(self.limiters.clone(), self.callbacks, self.waker.clone())
    }
}

impl Drop for WaitGuard {
    fn drop(&mut self) {
        for pending_waits in &self.limiters {
            lock(&pending_waits.by_guard).remove(&self.id);
            pending_waits.changed.notify_all();
        }
    }
}
