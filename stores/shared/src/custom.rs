//! The adapter from a user's [`Counts`] to the [`Backend`] that core's driver calls.

use crate::apply::Applied;
use crate::context::BackendContext;
use crate::error::OpenError;
use crate::store::{Counts, OpenedBackend};
use ratelimit_core::driver::{Backend, Capabilities, Executor, Health, Profile, Query, Sent, Times, Transport};
use ratelimit_core::{KeyRef, Policy};
use std::sync::Arc;

/// The counters of one limit in a user's store. Plain [`Counts`] have no `Release`, so their rollback is `refund`.
struct Custom {
    counts: Arc<dyn Counts>,
    context: BackendContext,
}

pub(crate) fn backend(counts: Arc<dyn Counts>, policies: &[Policy], context: BackendContext) -> OpenedBackend {
    if let Some(built_in) = counts.as_apply().and_then(|apply| apply.backend(&context)) {
        return built_in;
    }
    match policies.iter().find(|policy| policy.window().is_coded()) {
        Some(policy) => Err(OpenError::Unsupported(format!(
            "{policy} needs a built-in store: a custom Store has no calendar or stepped windows; \
             write a plain length such as 30d"
        ))),
        None => Ok(Arc::new(Custom { counts, context })),
    }
}

impl Backend for Custom {
    fn profile(&self) -> Profile {
        let capabilities = if self.counts.only_counts() { Capabilities::OnlyCounts } else { Capabilities::Remote };
        let is_applied = self.counts.as_apply().is_some();
        let transport = if is_applied { Transport::Connections } else { Transport::UnknownShards };
        Profile { has_quotas: is_applied, has_usage: false, ..Profile::new(capabilities, transport) }
    }

    fn describe(&self) -> String {
        self.context.describe()
    }

    fn send(&self, query: Query<KeyRef<'_>>, times: Times) -> Sent {
        self.context.send(|| self.counts.apply(query.operation(), times))
    }

    fn with_policies(&self, policies: &[Policy]) -> Option<Arc<dyn Backend>> {
        let counts = Arc::new(Applied(self.counts.as_apply()?.with_policies(policies)?));
        Some(Arc::new(Custom { counts, context: self.context.clone() }))
    }

    fn can_release(&self, key: KeyRef<'_>) -> bool {
        self.counts.as_apply().is_some_and(|apply| apply.can_release(key))
    }

    fn health(&self, key: Option<KeyRef<'_>>) -> Arc<Health> {
        self.counts.health(key).unwrap_or_default()
    }

    fn executor(&self) -> &dyn Executor {
        &self.context
    }
}
