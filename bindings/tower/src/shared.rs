//! Limits that several processes share.

use crate::key::{BoxFuture, RequestKey};
use crate::limited::terms_of;
use crate::warning::Warned;
use ratelimit_core::http::{Terms, TermsOptions};
use ratelimit_core::{Decision, Error, Policy};
use std::fmt;
use std::num::NonZeroU32;
use std::sync::Arc;
use std::task::{Context, Waker};

const NO_RUNTIME: &str = "refund_failed: a refund to a store needs a task of its own; run the server on tokio";

/// A limiter that several processes share. With the crate feature `shared` these are the limiters of `ratelimit-any`,
/// `ratelimit-shared` and `ratelimit-host`.
pub trait SharedLimiter: Send + Sync + 'static {
    /// Returns the policies.
    fn policies(&self) -> &[Policy];

    /// Decides about a request.
    fn check<'a>(&'a self, key: &'a RequestKey, cost: NonZeroU32) -> BoxFuture<'a, Decision>;

    /// Gives back what a request took.
    fn refund<'a>(&'a self, key: &'a RequestKey, decision: &'a Decision) -> BoxFuture<'a, ()>;

    /// Returns whether the store can only count requests: each takes one permit, and none is refunded.
    fn only_counts(&self) -> bool {
        false
    }
}

/// A shared limiter with its terms: how responses report it. Clones share the limiter.
#[derive(Clone)]
pub struct SharedLimited(Arc<Inside>);

struct Inside {
    limiter: Arc<dyn SharedLimiter>,
    terms: Terms,
    only_counts: bool,
    warned_of_runtime: Warned,
}

impl SharedLimited {
    /// Makes a limit from a shared limiter, the names of its policies and the fields that are sent.
    ///
    /// # Errors
    /// If a name or the status for saturated requests is invalid. The error names it.
    pub fn new(limiter: Arc<impl SharedLimiter>, options: &TermsOptions) -> Result<SharedLimited, Error> {
        let terms = terms_of(limiter.policies(), options)?;
        Ok(SharedLimited(Arc::new(Inside {
            only_counts: limiter.only_counts(),
            limiter,
            terms,
            warned_of_runtime: Warned::default(),
        })))
    }

    /// Returns the terms.
    #[must_use]
    pub fn terms(&self) -> &Terms {
        &self.0.terms
    }

    pub(crate) async fn check(&self, key: &RequestKey, cost: NonZeroU32) -> Decision {
        self.0.limiter.check(key, cost).await
    }

    pub(crate) fn only_counts(&self) -> bool {
        self.0.only_counts
    }

    /// Gives back permits. It begins at once, so that it comes before the client's next request, and ends in the
    /// background, because the response is ready.
    pub(crate) fn refund(&self, key: &RequestKey, decision: &Decision) {
        if self.only_counts() {
            return;
        }
        let (shared, key, decision) = (self.clone(), key.clone(), *decision);
        let mut refund = Box::pin(async move { shared.0.limiter.refund(&key, &decision).await });
        if refund.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending() {
            match tokio::runtime::Handle::try_current() {
                Ok(runtime) => drop(runtime.spawn(refund)),
                Err(_) => self.0.warned_of_runtime.warn(NO_RUNTIME),
            }
        }
    }
}

impl fmt::Debug for SharedLimited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SharedLimited").field(&self.0.limiter.policies()).finish()
    }
}
