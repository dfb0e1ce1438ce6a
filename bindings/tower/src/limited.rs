//! A limiter and how responses report it.

use crate::warning::warn;
use ratelimit_core::driver::{Member, warn_of_small_buckets, warn_when_full};
use ratelimit_core::http::{AttachedLimit, Terms, TermsOptions, respond};
use ratelimit_core::{Error, Limiter, Policy};
use std::fmt;
use std::sync::Arc;

/// An in-memory limiter with its [`Terms`]: the policy names and headers that responses show. Clones share the limiter.
#[derive(Clone)]
pub struct Limited(Arc<Inner>);

struct Inner {
    limiter: Arc<Limiter>,
    terms: Terms,
    options: Arc<TermsOptions>,
}

impl Limited {
    /// Pairs an in-memory limiter with its policy names and header options.
    ///
    /// # Errors
    /// If a policy name or `saturated_status` is invalid. The error says which.
    ///
    /// ```
    /// use ratelimit_tower::{Limited, Limiter, TermsOptions};
    ///
    /// let limiter: Limiter = "5/second; 1000/day".parse()?;
    /// let names = vec!["burst".to_owned(), "daily".to_owned()];
    /// let limited = Limited::new(limiter, &TermsOptions { names, ..TermsOptions::default() })?;
    /// assert!(limited.limiter().is_empty());
    /// # Ok::<(), ratelimit_tower::Error>(())
    /// ```
    pub fn new(limiter: impl Into<Arc<Limiter>>, options: &TermsOptions) -> Result<Limited, Error> {
        let limiter = limiter.into();
        warn_of_small_buckets(limiter.policies(), &warn);
        warn_when_full(&limiter, warn);
        let terms = terms_of(limiter.policies(), options)?;
        Ok(Limited(Arc::new(Inner { limiter, terms, options: Arc::new(options.clone()) })))
    }

    /// Returns a view with the same counters and policy names but different limits, as [`Limiter::with_limits`] does.
    /// It is cheap enough to create per request.
    ///
    /// # Errors
    /// If the policy string is invalid, has different algorithms or windows, or has a bucket that does not fit.
    ///
    /// ```
    /// use ratelimit_tower::http::request::Parts;
    /// use ratelimit_tower::{ClientOptions, KeyFrom, Limited, Limiter, RateLimitLayer, TermsOptions};
    ///
    /// #[derive(Clone)]
    /// struct Plan(String);
    ///
    /// let api = Limited::new("1000/day".parse::<Limiter>()?, &TermsOptions::default())?;
    /// let by_plan = move |parts: &Parts| match parts.extensions.get() {
    ///     Some(Plan(limits)) => Ok(Some(api.with_limits(limits)?)),
    ///     None => Ok(Some(api.clone())),
    /// };
    /// let layer = RateLimitLayer::try_choose(by_plan, KeyFrom::ip(&ClientOptions::default())?);
    /// # Ok::<(), ratelimit_tower::Error>(())
    /// ```
    pub fn with_limits(&self, limits: &str) -> Result<Limited, Error> {
        let limiter = Arc::new(self.0.limiter.with_limits(limits)?);
        let terms = Terms::new(limiter.policies(), &self.0.options)?;
        Ok(Limited(Arc::new(Inner { limiter, terms, options: Arc::clone(&self.0.options) })))
    }

    /// Returns the limiter, for example to read its statistics.
    #[must_use]
    pub fn limiter(&self) -> &Limiter {
        &self.0.limiter
    }

    /// Returns the policy names and header options that responses use.
    #[must_use]
    pub fn terms(&self) -> &Terms {
        &self.0.terms
    }

    pub(crate) fn names(&self) -> &[String] {
        &self.0.options.names
    }

    pub(crate) fn member(&self) -> Member {
        Member::Memory(Arc::clone(&self.0.limiter))
    }
}

/// Builds a limiter's terms, and warns about duplicate policy names.
pub(crate) fn terms_of(policies: &[Policy], options: &TermsOptions) -> Result<Terms, Error> {
    let terms = Terms::new(policies, options)?;
    if let Some(warning) = respond(&[AttachedLimit::not_asked(&terms)], &[]).warning {
        warn(&warning);
    }
    Ok(terms)
}

impl fmt::Debug for Limited {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Limited").field(&self.0.limiter).finish()
    }
}
