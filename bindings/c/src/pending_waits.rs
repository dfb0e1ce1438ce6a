//! Tracks a limiter's asynchronous calls. They use its callbacks, so freeing the limiter must wait for them.

use crate::callbacks::run_pending;
use crate::started::lock;
use crate::store::HostCallbacks;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex};
use std::task::Waker;
use std::time::Duration;

#[derive(Default)]
pub(crate) struct PendingWaits {
    by_ticket: Mutex<BTreeMap<u64, Waker>>,
    changed: Condvar,
    is_freed: AtomicBool,
}

impl PendingWaits {
    /// Cancels the waits, and blocks until their callbacks have returned. It does not close the limiter: its views
    /// remain usable, and a wait for several limiters can be queued on another one.
    pub(crate) fn end(&self) {
        self.is_freed.store(true, Ordering::Release);
        lock(&self.by_ticket).values().for_each(Waker::wake_by_ref);
        while !lock(&self.by_ticket).is_empty() {
            // This may be running inside another limiter's callback, with this limiter's callbacks queued behind it.
            run_pending();
            let waits = lock(&self.by_ticket);
            drop(self.changed.wait_timeout_while(waits, Duration::from_millis(5), |waits| !waits.is_empty()));
        }
    }
}

/// Keeps the caller's callbacks valid for an asynchronous call: `ratelimit_free` blocks while this guard exists.
pub(crate) struct WaitGuard {
    pub(crate) callbacks: HostCallbacks,
    limiters: Vec<Arc<PendingWaits>>,
    ticket: u64,
}

impl WaitGuard {
    pub(crate) fn new(
        limiters: Vec<Arc<PendingWaits>>,
        callbacks: HostCallbacks,
        ticket: u64,
        waker: &Waker,
    ) -> WaitGuard {
        for pending_waits in &limiters {
            lock(&pending_waits.by_ticket).insert(ticket, waker.clone());
        }
        WaitGuard { callbacks, limiters, ticket }
    }

    /// Returns whether `ratelimit_free` waits for this.
    pub(crate) fn is_freed(&self) -> bool {
        self.limiters.iter().any(|pending_waits| pending_waits.is_freed.load(Ordering::Acquire))
    }
}

impl Drop for WaitGuard {
    fn drop(&mut self) {
        for pending_waits in &self.limiters {
            lock(&pending_waits.by_ticket).remove(&self.ticket);
            pending_waits.changed.notify_all();
        }
    }
}
