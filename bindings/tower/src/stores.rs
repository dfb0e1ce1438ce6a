//! Adapters for the built-in stores.

use crate::key::{BoxFuture, RequestKey};
use crate::shared::{SharedLimited, SharedLimiter, no_views};
use ratelimit_any::{CallError, Handle, Pending};
use ratelimit_core::driver::{Capabilities, Member};
use ratelimit_core::http::TermsOptions;
use ratelimit_core::{AsKey, Decision, Error, Policy};
use ratelimit_host::HostLimiter;
use ratelimit_shared::Shared;
use std::future::ready;
use std::num::NonZeroU32;
use std::sync::Arc;

impl SharedLimited {
    /// Pairs a [`Handle`] with its policy names and header options. If `options` has no names, clients see the handle's
    /// name, or `name-0`, `name-1` and so on for several policies.
    ///
    /// # Errors
    /// If a policy name or `saturated_status` is invalid. The error says which.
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
    // Fails only for a cost that the store does not support.
    Box::pin(async { pending.await.unwrap_or_default() })
}

fn undo(handle: &Handle, key: &RequestKey, decision: &Decision) -> BoxFuture<'static, ()> {
    await_refund(handle.start_undo(key.as_key(), decision, None).into())
}

fn await_refund(pending: Pending<Result<u32, CallError>>) -> BoxFuture<'static, ()> {
    Box::pin(async {
        if let Err(error) = pending.await {
            crate::warning::warn(&format!("refund_failed: the request was not refunded: {error}"));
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
        await_refund(Handle::refund(self, key, decision))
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

    fn is_in_memory(&self) -> bool {
        !self.is_shared()
    }

    fn check_in_memory(&self, key: &RequestKey, cost: NonZeroU32) -> Decision {
        // A check in memory does not block, and a cost that is not 0 is in range.
        self.check_cost(key, cost.get().into()).wait().unwrap_or_default()
    }

    fn counters(&self) -> Option<Member> {
        Some(self.member())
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
        await_refund(Handle::from(self).refund(key, decision))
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

    fn counters(&self) -> Option<Member> {
        Handle::from(self).counters()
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

    fn counters(&self) -> Option<Member> {
        handle_of(self).counters()
    }
}

fn handle_of(limiter: &HostLimiter) -> Handle {
    Handle::from(&Shared(Arc::clone(&limiter.supervisor)))
}
