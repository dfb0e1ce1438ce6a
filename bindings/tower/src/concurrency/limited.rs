//! A concurrency limit and how responses report it.

use ratelimit_any::{Concurrency, OpenError};
use ratelimit_core::Error;
use ratelimit_core::http::{Terms, TermsOptions};
use std::sync::Arc;

/// A [`Concurrency`] limit with the policy name and headers that responses show. Clones share its places.
#[derive(Clone, Debug)]
pub struct ConcurrencyLimited(pub(crate) Arc<Inner>);

#[derive(Debug)]
pub(crate) struct Inner {
    pub(crate) jobs: Concurrency,
    pub(crate) terms: Terms,
    pub(crate) options: TermsOptions,
}

impl ConcurrencyLimited {
    /// Pairs a concurrency limit with its header options. If they have no name, clients see that of the limit, or else
    /// `concurrency`.
    ///
    /// # Errors
    /// If there are several names, or the name or `saturated_status` is invalid.
    pub fn new(jobs: Concurrency, options: &TermsOptions) -> Result<ConcurrencyLimited, Error> {
        let mut options = options.clone();
        if options.names.is_empty() {
            options.names.push(jobs.handle().name().to_owned());
        }
        let terms = Terms::concurrency(jobs.limit(), &options)?;
        Ok(ConcurrencyLimited(Arc::new(Inner { jobs, terms, options })))
    }

    /// Returns a view with the same leases and name but another limit, without contacting the store.
    ///
    /// # Errors
    /// If the limit is above 1,000.
    pub fn with_limit(&self, limit: u64) -> Result<ConcurrencyLimited, OpenError> {
        Ok(ConcurrencyLimited::new(self.0.jobs.with_limit(limit)?, &self.0.options)?)
    }
}
