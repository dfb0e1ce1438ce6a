//! The started waits of a limiter. They call its functions, so it is not freed before they have ended.

use crate::callbacks::run_pending;
use crate::started::lock;
use crate::store::Functions;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex};
use std::task::Waker;
use std::time::Duration;

#[derive(Default)]
pub(crate) struct Users {
    by_ticket: Mutex<BTreeMap<u64, Waker>>,
    changed: Condvar,
    is_freed: AtomicBool,
}

impl Users {
    /// Ends the waits, and returns when their functions have returned. The limiter is not closed: its views go on, and a
    /// wait for several limiters can be in the queue of another one.
    pub(crate) fn end(&self) {
        self.is_freed.store(true, Ordering::Release);
        lock(&self.by_ticket).values().for_each(Waker::wake_by_ref);
        while !lock(&self.by_ticket).is_empty() {
            // This can be the function of another limiter's wait, with those of this limiter queued behind it.
            run_pending();
            let waits = lock(&self.by_ticket);
            drop(self.changed.wait_timeout_while(waits, Duration::from_millis(5), |waits| !waits.is_empty()));
        }
    }
}

/// The caller's functions for a started wait. `ratelimit_free` does not return while this exists, so they stay valid.
pub(crate) struct InUse {
    pub(crate) functions: Functions,
    limiters: Vec<Arc<Users>>,
    ticket: u64,
}

impl InUse {
    pub(crate) fn new(limiters: Vec<Arc<Users>>, functions: Functions, ticket: u64, waker: &Waker) -> InUse {
        for users in &limiters {
            lock(&users.by_ticket).insert(ticket, waker.clone());
        }
        InUse { functions, limiters, ticket }
    }

    /// Returns whether `ratelimit_free` waits for this.
    pub(crate) fn is_freed(&self) -> bool {
        self.limiters.iter().any(|users| users.is_freed.load(Ordering::Acquire))
    }
}

impl Drop for InUse {
    fn drop(&mut self) {
        for users in &self.limiters {
            lock(&users.by_ticket).remove(&self.ticket);
            users.changed.notify_all();
        }
    }
}
