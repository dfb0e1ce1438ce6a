//! The counts of a [`Store`] as core's supervisor needs them, with tokio for the work in the background.

use crate::clock::now_ms;
use crate::error::OpenError;
use crate::store::{Counts, Store};
use ratelimit_core::driver::{Backend, Capabilities, Health, Operation, OwnedKey, Probing, Sent, Task, Times};
use ratelimit_core::{AsKey, KeyRef, Policy};
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::unconstrained;
use tokio::time::{sleep, timeout};

/// The pause between two tries of a server that is skipped.
const PROBE_PAUSE: Duration = Duration::from_millis(250);

/// The counts of one limit in a store that answers later.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Remote {
    counts: Arc<dyn Counts>,
    /// A view can end with its call, so the counts of its limit try a failed server again.
    original: Weak<dyn Counts>,
    description: Arc<str>,
    /// Returns the runtime. Without it each call uses that of its caller.
    runtime: Option<fn() -> Handle>,
}

impl Remote {
    /// # Errors
    /// If the store does not support the policies.
    pub fn open(
        store: &dyn Store,
        name: &str,
        policies: &[Policy],
        runtime: Option<fn() -> Handle>,
    ) -> Result<Arc<dyn Backend>, OpenError> {
        let counts = store.open(name, policies)?;
        Ok(Arc::new(Remote {
            original: Arc::downgrade(&counts),
            counts,
            description: store.describe().into(),
            runtime,
        }))
    }

    fn run(&self, task: impl Future<Output: Send> + Send + 'static) {
        if let Some(runtime) = self.runtime.map(|runtime| runtime()).or_else(|| Handle::try_current().ok()) {
            runtime.spawn(task);
        }
    }
}

impl Backend for Remote {
    fn capabilities(&self) -> Capabilities {
        if self.counts.only_counts() { Capabilities::OnlyCounts } else { Capabilities::Remote }
    }

    fn describe(&self) -> String {
        self.description.to_string()
    }

    fn send(&self, operation: Operation<KeyRef<'_>>, times: Times) -> Sent {
        let runtime = self.runtime.map(|runtime| runtime());
        let inside = runtime.as_ref().map(Handle::enter);
        // Otherwise tokio hides an answer that has arrived from a task that has done much work.
        let mut answer = unconstrained(self.counts.apply(operation, times));
        drop(inside);
        Sent::Later(Box::pin(poll_fn(move |context| {
            let _inside = runtime.as_ref().map(Handle::enter);
            Pin::new(&mut answer).poll(context).map_err(|error| error.0)
        })))
    }

    fn with_policies(&self, policies: &[Policy]) -> Option<Arc<dyn Backend>> {
        Some(Arc::new(Remote { counts: self.counts.with_policies(policies)?, ..self.clone() }))
    }

    fn has_quotas(&self) -> bool {
        self.counts.has_quotas()
    }

    fn can_release(&self, key: KeyRef<'_>) -> bool {
        self.counts.can_release(key)
    }

    fn health(&self, key: Option<KeyRef<'_>>) -> Option<Arc<Health>> {
        self.counts.health(key)
    }

    fn probe(&self, key: Option<KeyRef<'_>>, health: &Arc<Health>, deadline_ms: u64) {
        if let Some(probing) = health.begin_probing() {
            self.run(probe(Weak::clone(&self.original), key.map(OwnedKey::new), probing, deadline_ms));
        }
    }

    fn spawn(&self, task: Task<()>, at_most_ms: u64) {
        self.run(async move { timeout(Duration::from_millis(at_most_ms), task).await });
    }
}

/// Peeks at a key until its server answers, the key has moved to another server, or the limit is dropped. It goes on
/// without callers, so that the first call after a failure is counted.
async fn probe(counts: Weak<dyn Counts>, key: Option<OwnedKey>, probing: Probing, deadline_ms: u64) {
    let key = key.as_ref().map(OwnedKey::as_key);
    let has_failed = |health: Arc<Health>| Arc::ptr_eq(&health, &probing.0) && health.is_troubled();
    while let Some(counts) = counts.upgrade().filter(|counts| counts.health(key).is_some_and(has_failed)) {
        let peek = Operation::Decide { key: key.unwrap_or(KeyRef::plain(&[])), cost: 1, take: false };
        let answer = counts.apply(peek, Times { at_ms: None, deadline_ms, send_until_ms: now_ms() + deadline_ms });
        drop(counts);
        let _ = timeout(Duration::from_millis(deadline_ms), answer).await;
        sleep(PROBE_PAUSE).await;
    }
}
