//! Limits that several processes share.

use crate::key::{BoxFuture, RequestKey};
use crate::limited::terms_of;
use crate::warning::Warned;
use ratelimit_core::http::{Outcome, Terms, TermsOptions};
use ratelimit_core::{Decision, Error, Field, Policy};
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

    /// Gives back what a request took that an inner limit has refused. Unlike a refund it should not subtract what a
    /// bucket has refilled since.
    fn undo<'a>(&'a self, key: &'a RequestKey, decision: &'a Decision) -> BoxFuture<'a, ()> {
        self.refund(key, decision)
    }

    /// Returns a limiter with the same counts and other limits.
    ///
    /// # Errors
    /// If the limits do not fit the policies. By default no limits do.
    fn view(&self, limits: &str) -> Result<Arc<dyn SharedLimiter>, Error> {
        Err(no_views(limits))
    }

    /// Returns whether the store can only count requests: each takes one permit, and none is refunded.
    fn only_counts(&self) -> bool {
        false
    }
}

pub(crate) fn no_views(limits: &str) -> Error {
    Error::malformed(Field::Policies, limits, "in a limiter of its own, because this store has no views")
}

/// A shared limiter with its terms: how responses report it. Clones share the limiter.
#[derive(Clone)]
pub struct SharedLimited(Arc<Inside>);

struct Inside {
    limiter: Arc<dyn SharedLimiter>,
    terms: Terms,
    only_counts: bool,
    options: Arc<TermsOptions>,
    warned_of_runtime: Arc<Warned>,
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
            options: Arc::new(options.clone()),
            warned_of_runtime: Arc::default(),
        })))
    }

    /// Does the same as [`Limited::with_limits`](crate::Limited::with_limits). It does not ask the store.
    ///
    /// # Errors
    /// If the text is invalid, or has other algorithms, windows or buckets; if the store has no views.
    pub fn with_limits(&self, limits: &str) -> Result<SharedLimited, Error> {
        let limiter = self.0.limiter.view(limits)?;
        Ok(SharedLimited(Arc::new(Inside {
            terms: Terms::new(limiter.policies(), &self.0.options)?,
            limiter,
            only_counts: self.0.only_counts,
            options: Arc::clone(&self.0.options),
            warned_of_runtime: Arc::clone(&self.0.warned_of_runtime),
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
    pub(crate) fn refund(&self, key: &RequestKey, decision: &Decision, outcome: Outcome) {
        if self.only_counts() {
            return;
        }
        let (shared, key, decision) = (self.clone(), key.clone(), *decision);
        let mut refund = Box::pin(async move {
            match outcome {
                Outcome::RefusedWithin => shared.0.limiter.undo(&key, &decision).await,
                _ => shared.0.limiter.refund(&key, &decision).await,
            }
        });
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
