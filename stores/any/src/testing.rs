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

    /// Returns a weak reference to the counters if the store is `memory://`.
    #[must_use]
    pub fn weak_memory_store(&self) -> Option<Weak<dyn Backend>> {
        let Kind::Stored(stored) = &self.0 else { return None };
        let backend = stored.supervisor.backend();
        backend.as_limiter()?;
        Some(Arc::downgrade(backend))
    }
}

impl Options {
    /// Clears every `memory://` limit, including those that have no handle.
    #[doc(hidden)]
    pub fn clear_memory(&self) {
        self.host.memory_limits().iter().for_each(|limiter| limiter.clear());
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
