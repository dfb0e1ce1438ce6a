//! The PostgreSQL store: distributed rate limiting in a database that you already have.
//!
//! Applications use `ratelimit-any`, or the middleware `ratelimit-tower`, with the feature `postgres` and a URL.

#![forbid(unsafe_code)]

mod batch;
mod call;
mod cancel;
mod connect;
mod connection;
mod context;
mod counts;
mod errors;
mod history;
#[doc(hidden)]
pub mod inspect;
mod link;
mod local;
mod message;
mod parameters;
mod preparing;
mod protections;
mod row;
mod scan;
mod sql;
mod tables;
mod url;
mod wire;
mod worker;

use counts::PostgresBackend;
use link::Link;
use ratelimit_core::Policy;
use ratelimit_shared::{BackendContext, Counts, OpenError, OpenedBackend, Store, built_in};
use std::any::Any;
use std::fmt;
use std::sync::Arc;

#[doc(hidden)]
pub use link::Lease;

/// A store in PostgreSQL 13 or later. It creates its tables in the schema `ratelimit` when it finds them missing.
///
/// All limiters of a store share one connection. It is opened on the first call, and closed after 30 seconds without
/// calls or when the last `Handle` is closed. Calls need a tokio runtime with I/O and timers enabled.
///
/// Clones share the connection.
#[derive(Clone)]
pub struct Postgres {
    link: Arc<Link>,
}

impl Postgres {
    /// Creates a store from a URL in libpq's syntax, such as `postgres://app:password@db:5432/app?sslmode=verify-full`.
    /// Does not connect yet.
    ///
    /// # Errors
    /// If the URL is invalid. The message says how to correct it, and never includes the password.
    pub fn new(url: &str) -> Result<Postgres, OpenError> {
        Ok(Postgres { link: Arc::new(Link::new(url, true)?) })
    }

    /// Creates a store that neither creates tables nor deletes expired rows. An operator's role would own the tables,
    /// and lock the service out.
    #[doc(hidden)]
    pub fn existing(url: &str) -> Result<Postgres, OpenError> {
        Ok(Postgres { link: Arc::new(Link::new(url, false)?) })
    }

    /// Counts a limiter as open.
    #[doc(hidden)]
    #[must_use]
    pub fn lease(&self) -> Lease {
        Lease::new(Arc::clone(&self.link))
    }
}

impl Store for Postgres {
    fn open(&self, name: &str, policies: &[Policy]) -> Result<Arc<dyn Counts>, OpenError> {
        built_in(self.clone(), name, policies)
    }

    fn open_backend(&self, name: &str, policies: &[Policy], context: BackendContext) -> OpenedBackend {
        PostgresBackend::open(Arc::clone(&self.link), name, policies, context)
    }

    fn describe(&self) -> String {
        self.link.url.to_string()
    }

    fn as_any(&self) -> Option<&dyn Any> {
        Some(self)
    }
}

impl fmt::Debug for Postgres {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Postgres").field(&self.describe()).finish()
    }
}
