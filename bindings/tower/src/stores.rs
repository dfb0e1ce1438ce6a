//! Limits in the stores of this project.

use crate::key::{BoxFuture, KeyFrom, RequestKey};
use crate::layer::RateLimitLayer;
use crate::shared::{SharedLimited, SharedLimiter, no_views};
use ratelimit_any::{CallError, Handle, OpenError, Pending};
use ratelimit_core::driver::Capabilities;
use ratelimit_core::http::TermsOptions;
use ratelimit_core::{AsKey, Decision, Error, Policy};
use ratelimit_host::HostLimiter;
use ratelimit_shared::Shared;
use std::future::ready;
use std::num::NonZeroU32;
use std::sync::Arc;

impl RateLimitLayer {
    /// Limits each key in the store at an address, such as `memory://`, `file:///run/app/limits` or
    /// `redis://cache:6379`. Layers with the same limit, name and address count together. Clients see the name.
    ///
    /// # Errors
    /// If the limit, the name or the address is invalid, or the store's crate feature is off.
    pub fn open(limit: &str, name: &str, address: &str, key: KeyFrom) -> Result<RateLimitLayer, OpenError> {
        let handle = Handle::open(limit, name, address)?;
        Ok(RateLimitLayer::shared(SharedLimited::from_handle(handle, &TermsOptions::default())?, key))
    }
}

impl SharedLimited {
    /// Makes a limit from a limiter in any store. If the options have no names, clients see that of the handle, with
    /// several policies as `name-0`, `name-1` and so on.
    ///
    /// # Errors
    /// If a name or the status for saturated requests is invalid. The error names it.
    pub fn from_handle(handle: Handle, options: &TermsOptions) -> Result<SharedLimited, Error> {
        let (name, mut options) = (handle.name(), options.clone());
        if options.names.is_empty() && !name.is_empty() {
            options.names = match handle.policies().len() {
                1 => vec![name.to_owned()],
                count => (0..count).map(|index| format!("{name}-{index}")).collect(),
            };
        }
        SharedLimited::new(Arc::new(handle), &options)
    }
}

fn check(handle: &Handle, key: &RequestKey, cost: NonZeroU32) -> BoxFuture<'static, Decision> {
    let pending = handle.check_cost(key, if handle.only_counts() { 1 } else { cost.get().into() });
    // It fails only for a cost that the store cannot take.
    Box::pin(async { pending.await.unwrap_or_default() })
}

fn undo(handle: &Handle, key: &RequestKey, decision: &Decision) -> BoxFuture<'static, ()> {
    give_back(handle.start_undo(key.as_key(), decision, None).into())
}

fn give_back(pending: Pending<Result<u32, CallError>>) -> BoxFuture<'static, ()> {
    Box::pin(async {
        if let Err(error) = pending.await {
            log::warn!("refund_failed: permits were not given back: {error}");
        }
    })
}

impl SharedLimiter for Handle {
    fn policies(&self) -> &[Policy] {
        Handle::policies(self)
    }

    fn check<'a>(&'a self, key: &'a RequestKey, cost: NonZeroU32) -> BoxFuture<'a, Decision> {
        check(self, key, cost)
    }

    fn refund<'a>(&'a self, key: &'a RequestKey, decision: &'a Decision) -> BoxFuture<'a, ()> {
        give_back(Handle::refund(self, key, decision))
    }

    fn undo<'a>(&'a self, key: &'a RequestKey, decision: &'a Decision) -> BoxFuture<'a, ()> {
        undo(self, key, decision)
    }

    fn view(&self, limits: &str) -> Result<Arc<dyn SharedLimiter>, Error> {
        match self.with_limits(limits) {
            Ok(view) => Ok(Arc::new(view)),
            Err(CallError::Argument(error)) => Err(error),
            Err(_) => Err(no_views(limits)),
        }
    }

    fn only_counts(&self) -> bool {
        matches!(self.capabilities(), Capabilities::OnlyCounts)
    }
}

impl SharedLimiter for Shared {
    fn policies(&self) -> &[Policy] {
        Shared::policies(self)
    }

    fn check<'a>(&'a self, key: &'a RequestKey, cost: NonZeroU32) -> BoxFuture<'a, Decision> {
        check(&self.into(), key, cost)
    }

    fn refund<'a>(&'a self, key: &'a RequestKey, decision: &'a Decision) -> BoxFuture<'a, ()> {
        give_back(Handle::from(self).refund(key, decision))
    }

    fn undo<'a>(&'a self, key: &'a RequestKey, decision: &'a Decision) -> BoxFuture<'a, ()> {
        undo(&self.into(), key, decision)
    }

    fn view(&self, limits: &str) -> Result<Arc<dyn SharedLimiter>, Error> {
        Handle::from(self).view(limits)
    }

    fn only_counts(&self) -> bool {
        Handle::from(self).only_counts()
    }
}

impl SharedLimiter for HostLimiter {
    fn policies(&self) -> &[Policy] {
        HostLimiter::policies(self)
    }

    fn check<'a>(&'a self, key: &'a RequestKey, cost: NonZeroU32) -> BoxFuture<'a, Decision> {
        // A cost that is not 0 is in range.
        Box::pin(ready(self.check_cost(key, cost.get().into()).unwrap_or_default()))
    }

    fn refund<'a>(&'a self, key: &'a RequestKey, decision: &'a Decision) -> BoxFuture<'a, ()> {
        HostLimiter::refund(self, key, decision);
        Box::pin(ready(()))
    }

    fn undo<'a>(&'a self, key: &'a RequestKey, decision: &'a Decision) -> BoxFuture<'a, ()> {
        undo(&handle_of(self), key, decision)
    }

    fn view(&self, limits: &str) -> Result<Arc<dyn SharedLimiter>, Error> {
        handle_of(self).view(limits)
    }
}

fn handle_of(limiter: &HostLimiter) -> Handle {
    Handle::from(&Shared(Arc::clone(&limiter.supervisor)))
}
