//! State that belongs to one process.

use ratelimit_shared::PerProcess;
use std::sync::{Mutex, PoisonError};

/// A value behind a lock. The child of a fork starts with a new one, because another thread may have held the lock.
pub(crate) struct Local<T>(PerProcess<Mutex<T>>);

impl<T> Local<T> {
    pub(crate) const fn new() -> Local<T> {
        Local(PerProcess::new())
    }
}

impl<T> Default for Local<T> {
    fn default() -> Local<T> {
        Local::new()
    }
}

impl<T: Default> Local<T> {
    pub(crate) fn with<R>(&self, run: impl FnOnce(&mut T) -> R) -> R {
        run(&mut self.0.get(Mutex::default).lock().unwrap_or_else(PoisonError::into_inner))
    }
}
