//! What the test helpers of the bindings need.

use crate::handle::{Handle, Kind};
use crate::options::Options;
use crate::system::{Stored, Views};
use alloc::sync::{Arc, Weak};
use ratelimit_core::driver::{Backend, CallError, Limit, Supervisor, decimal};
use ratelimit_core::queue::Permits;
use ratelimit_core::{Clock, Limiter};

/// A limit, with its backend unless that is closed.
pub(crate) type KnownLimit = (Arc<Limit>, Option<Arc<dyn Backend>>);

#[doc(hidden)]
impl Handle {
    /// Returns a handle with the same policies that allows every call and reaches no store.
    pub fn disabled(&self, clock: Clock) -> Result<Handle, CallError> {
        let queue = match &self.0 {
            Kind::Memory(limiter) => limiter.queue(),
            Kind::Stored(stored) => stored.supervisor.queue(),
        };
        // `check_all` tells limits apart by name, and each limit has one queue.
        let name = decimal(Arc::as_ptr(queue).addr() as u64);
        Ok(Stored::new(Arc::new(Supervisor::disabled(&name, self.policies(), clock)?), None).into())
    }

    /// Returns a view that reads another clock. It does not follow a fork.
    pub fn with_clock(&self, clock: Clock) -> Result<Handle, CallError> {
        Ok(match &self.0 {
            Kind::Memory(limiter) => Handle(Kind::Memory(Arc::new(limiter.with_clock(clock)?)), Views::default()),
            Kind::Stored(stored) => {
                Stored::new(Arc::new(stored.with(|supervisor| supervisor.with_clock(clock))?), None).into()
            }
        })
    }

    /// Clears what this process remembers of the limit's store.
    pub fn clear_local_state(&self) {
        if let Kind::Stored(stored) = &self.0 {
            stored.with(|supervisor| supervisor.clear_local_state());
        }
    }

    /// Returns a weak reference to the limiter if there is no store.
    #[must_use]
    pub fn weak_memory(&self) -> Option<Weak<Limiter>> {
        if let Kind::Memory(limiter) = &self.0 { Some(Arc::downgrade(limiter)) } else { None }
    }

    /// Returns a weak reference to the state of the limit if there is a store. That can outlive the limit's handles.
    #[must_use]
    pub fn weak_limit(&self) -> Option<Weak<Limit>> {
        let Kind::Stored(stored) = &self.0 else { return None };
        Some(Arc::downgrade(stored.supervisor.limit()))
    }
}

impl Options {
    /// Clears the `memory://` limits that `includes` selects, also those that have no handle.
    #[doc(hidden)]
    pub fn clear_memory(&self, includes: fn(&Limit) -> bool) {
        for (limit, backend) in self.host.all_limits() {
            if let Some(limiter) = backend.as_deref().and_then(Backend::as_limiter)
                && includes(&limit)
            {
                limiter.clear();
            }
        }
    }

    /// Clears the local fallback of the limits in other stores that `includes` selects, and all else that this process
    /// remembers of those stores. It sends nothing to a store, and reaches limits that have no handle too.
    #[doc(hidden)]
    pub fn clear_fallbacks(&self, includes: fn(&Limit) -> bool) {
        for (limit, backend) in self.host.all_limits() {
            let is_in_memory = backend.as_deref().and_then(Backend::as_limiter).is_some();
            if !is_in_memory && includes(&limit) {
                limit.clear_local_state(backend.as_deref());
            }
        }
    }

    /// Clears what this process remembers of the [binding's stores](Options::backend) whose identity starts with `prefix`.
    /// It reaches limits that have no handle too, because the next handle would inherit their state.
    #[doc(hidden)]
    pub fn clear_local_state(&self, prefix: &str, includes: fn(&Limit) -> bool) {
        for (limit, backend) in self.host.binding_limits(prefix) {
            if includes(&limit) {
                limit.clear_local_state(backend.as_deref());
            }
        }
    }
}
