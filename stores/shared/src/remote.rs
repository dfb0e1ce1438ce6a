//! The adapter from a user's [`Counts`] to the [`Backend`] that core's driver calls.

use crate::context::{BackendContext, GetRuntime};
use crate::error::OpenError;
use crate::store::{Counts, Store};
use ratelimit_core::driver::{Backend, Capabilities, Executor, Health, Profile, Query, Sent, Times, Transport};
use ratelimit_core::{KeyRef, Policy};
use std::sync::Arc;

/// The counters of one limit in a user's store. Plain [`Counts`] have no `Release`, so their rollback is `refund`.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Remote {
    counts: Arc<dyn Counts>,
    context: BackendContext,
}

impl Remote {
    /// Opens a limit. Returns a built-in store's own backend, and the adapter for any other store.
    ///
    /// # Errors
    /// If the store does not support the policies.
    pub fn open(
        store: &dyn Store,
        name: &str,
        policies: &[Policy],
        runtime: GetRuntime,
    ) -> Result<Arc<dyn Backend>, OpenError> {
        Remote::open_recorded(store, name, policies, runtime, false)
    }

    /// As [`open`](Remote::open). With `writes_catalog`, a store that has a catalog records the limit there.
    ///
    /// # Errors
    /// If the store does not support the policies.
    pub fn open_recorded(
        store: &dyn Store,
        name: &str,
        policies: &[Policy],
        runtime: GetRuntime,
        writes_catalog: bool,
    ) -> Result<Arc<dyn Backend>, OpenError> {
        let (counts, mut context) = (store.open(name, policies)?, BackendContext::new(&store.describe(), runtime));
        context.writes_catalog = writes_catalog;
        if let Some(backend) = counts.backend(&context) {
            return Ok(backend);
        }
        match policies.iter().find(|policy| policy.window().is_coded()) {
            Some(policy) => Err(OpenError::Unsupported(format!(
                "{policy} needs a built-in store: a custom Store has no calendar or stepped windows; \
                 write a plain length such as 30d"
            ))),
            None => Ok(Arc::new(Remote { counts, context })),
        }
    }
}

impl Backend for Remote {
    fn profile(&self) -> Profile {
        let capabilities = if self.counts.only_counts() { Capabilities::OnlyCounts } else { Capabilities::Remote };
        let transport = if self.counts.health(None).is_some() { Transport::Connections } else { Transport::Shards(1) };
        Profile { has_quotas: self.counts.has_quotas(), has_usage: false, ..Profile::new(capabilities, transport) }
    }

    fn describe(&self) -> String {
        self.context.describe()
    }

    fn send(&self, query: Query<KeyRef<'_>>, times: Times) -> Sent {
        self.context.send(|| self.counts.apply(query.operation(), times))
    }

    fn with_policies(&self, policies: &[Policy]) -> Option<Arc<dyn Backend>> {
        Some(Arc::new(Remote { counts: self.counts.with_policies(policies)?, ..self.clone() }))
    }

    fn can_release(&self, key: KeyRef<'_>) -> bool {
        self.counts.can_release(key)
    }

    fn health(&self, key: Option<KeyRef<'_>>) -> Arc<Health> {
        self.counts.health(key).unwrap_or_default()
    }

    fn executor(&self) -> &dyn Executor {
        &self.context
    }
}
