//! Limits that several processes share.

use crate::key::{BoxFuture, RequestKey};
use crate::limited::terms_of;
use crate::warning::Warned;
use ratelimit_core::driver::Member;
use ratelimit_core::http::{Outcome, Terms, TermsOptions};
use ratelimit_core::{Decision, Error, Field, Policy};
use std::fmt;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::task::{Context, Waker};

const NO_RUNTIME: &str = "refund_failed: a refund to a store needs a task of its own; run the server on tokio";

/// A refund in flight that its response waits for.
pub(crate) type PendingRefund = BoxFuture<'static, ()>;

/// A limiter whose counters several processes share. `ratelimit_any::Handle` implements it.
///
/// Implementations handle store failures themselves: a check always produces a decision, and a refund reports no error.
pub trait SharedLimiter: Send + Sync + 'static {
    /// Returns the policies. A decision's `policy` is an index into them, and they must not change.
    fn policies(&self) -> &[Policy];

    /// Takes `cost` permits for `key` if all are available, and returns the decision.
    fn check<'a>(&'a self, key: &'a RequestKey, cost: NonZeroU32) -> BoxFuture<'a, Decision>;

    /// Refunds the permits of a decision that `check` returned for the same key.
    fn refund<'a>(&'a self, key: &'a RequestKey, decision: &'a Decision) -> BoxFuture<'a, ()>;

    /// Rolls back a decision because an inner limit denied the request. Unlike a refund, it should not subtract what a
    /// bucket has refilled since. The default calls `refund`.
    fn undo<'a>(&'a self, key: &'a RequestKey, decision: &'a Decision) -> BoxFuture<'a, ()> {
        self.refund(key, decision)
    }

    /// Returns a limiter that shares these counters but applies the given policy string.
    ///
    /// # Errors
    /// If the policy string is incompatible with the policies. The default implementation always fails.
    fn view(&self, limits: &str) -> Result<Arc<dyn SharedLimiter>, Error> {
        Err(no_views(limits))
    }

    /// Returns whether the store is increment-only: each request costs one permit and cannot be refunded.
    fn only_counts(&self) -> bool {
        false
    }

    /// Returns whether the counters are in this process's memory. If so, it must implement `check_in_memory`.
    #[doc(hidden)]
    fn is_in_memory(&self) -> bool {
        false
    }

    /// Does what `check` does, without a boxed future.
    #[doc(hidden)]
    fn check_in_memory(&self, _key: &RequestKey, _cost: NonZeroU32) -> Decision {
        unreachable!("the limiter is not in memory")
    }

    /// Returns what identifies the counters of a built-in store.
    #[doc(hidden)]
    fn counters(&self) -> Option<Member> {
        None
    }
}

pub(crate) fn no_views(limits: &str) -> Error {
    Error::malformed(Field::Policies, limits, "in a limiter of its own, because this store has no views")
}

/// A store-backed limiter with its [`Terms`]: the policy names and headers that responses show. Clones share the
/// limiter.
#[derive(Clone)]
pub struct SharedLimited(Arc<Inner>);

struct Inner {
    limiter: Arc<dyn SharedLimiter>,
    terms: Terms,
    only_counts: bool,
    is_in_memory: bool,
    options: Arc<TermsOptions>,
    warned_of_runtime: Arc<Warned>,
}

impl SharedLimited {
    /// Pairs a store-backed limiter with its policy names and header options. For a `Handle`, prefer `from_handle`.
    ///
    /// # Errors
    /// If a policy name or `saturated_status` is invalid. The error says which.
    pub fn new(limiter: Arc<impl SharedLimiter>, options: &TermsOptions) -> Result<SharedLimited, Error> {
        let terms = terms_of(limiter.policies(), options)?;
        Ok(SharedLimited(Arc::new(Inner {
            only_counts: limiter.only_counts(),
            is_in_memory: limiter.is_in_memory(),
            limiter,
            terms,
            options: Arc::new(options.clone()),
            warned_of_runtime: Arc::default(),
        })))
    }

    /// Returns a view with the same counters and policy names but different limits, without contacting the store.
    ///
    /// # Errors
    /// If the policy string is invalid, has different algorithms or windows, or has a bucket that does not fit. Also if
    /// the store does not support views.
    pub fn with_limits(&self, limits: &str) -> Result<SharedLimited, Error> {
        let limiter = self.0.limiter.view(limits)?;
        Ok(SharedLimited(Arc::new(Inner {
            terms: Terms::new(limiter.policies(), &self.0.options)?,
            limiter,
            only_counts: self.0.only_counts,
            is_in_memory: self.0.is_in_memory,
            options: Arc::clone(&self.0.options),
            warned_of_runtime: Arc::clone(&self.0.warned_of_runtime),
        })))
    }

    /// Returns the policy names and header options that responses use.
    #[must_use]
    pub fn terms(&self) -> &Terms {
        &self.0.terms
    }

    pub(crate) fn names(&self) -> &[String] {
        &self.0.options.names
    }

    pub(crate) fn member(&self) -> Option<Member> {
        self.0.limiter.counters()
    }

    /// Returns whether both have the same limiter, or one is a view of the other.
    pub(crate) fn has_same_origin(&self, other: &SharedLimited) -> bool {
        Arc::ptr_eq(&self.0.limiter, &other.0.limiter) || Arc::ptr_eq(&self.0.options, &other.0.options)
    }

    pub(crate) async fn check(&self, key: &RequestKey, cost: NonZeroU32) -> Decision {
        self.0.limiter.check(key, cost).await
    }

    /// Checks a limiter that [is in memory](Self::is_in_memory), which spares the request a boxed future of its own.
    pub(crate) fn check_in_memory(&self, key: &RequestKey, cost: NonZeroU32) -> Decision {
        self.0.limiter.check_in_memory(key, cost)
    }

    pub(crate) fn is_in_memory(&self) -> bool {
        self.0.is_in_memory
    }

    pub(crate) fn only_counts(&self) -> bool {
        self.0.only_counts
    }

    /// Refunds or rolls back permits. It starts immediately, and finishes in the background.
    ///
    /// With an enforced lockout, returns what the response must wait for, which ends by the deadline. Otherwise the
    /// client's next request could reach another process before the refund, be denied, and start the lockout.
    pub(crate) fn refund(
        &self,
        key: &RequestKey,
        decision: &Decision,
        outcome: Outcome,
        is_dry_run: bool,
    ) -> Option<PendingRefund> {
        if self.only_counts() {
            return None;
        }
        let (shared, key, decision) = (self.clone(), key.clone(), *decision);
        let mut refund = Box::pin(async move {
            match outcome {
                Outcome::RefusedWithin => shared.0.limiter.undo(&key, &decision).await,
                _ => shared.0.limiter.refund(&key, &decision).await,
            }
        });
        if refund.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready() {
            return None;
        }
        match (tokio::runtime::Handle::try_current(), !is_dry_run && self.has_lockout()) {
            (Ok(runtime), true) => {
                // As a task, it also finishes if the response is dropped.
                let task = runtime.spawn(refund);
                return Some(Box::pin(async { drop(task.await) }));
            }
            (Err(_), true) => return Some(refund),
            (Ok(runtime), false) => drop(runtime.spawn(refund)),
            (Err(_), false) => self.0.warned_of_runtime.warn(NO_RUNTIME),
        }
        None
    }

    fn has_lockout(&self) -> bool {
        matches!(self.member(), Some(Member::Stored(store)) if store.settings().lockout_ms.is_some())
    }
}

impl fmt::Debug for SharedLimited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SharedLimited").field(&self.0.limiter.policies()).finish()
    }
}
