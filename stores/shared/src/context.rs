//! What the backends on tokio have in common: their runtime, their background tasks and their name in warnings.

use crate::clock::now_ms;
use crate::store::Answer;
use ratelimit_core::driver::{Backend, Failure, Health, Operation, OwnedKey, Probing, Reply, Sent, Task, Times};
use ratelimit_core::{AsKey, KeyRef};
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::unconstrained;
use tokio::time::{sleep, timeout};

/// The pause between two probes of a server whose circuit breaker is open.
const PROBE_PAUSE: Duration = Duration::from_millis(250);

/// Returns the runtime of a limiter. With `None` each call uses that of its caller.
pub(crate) type GetRuntime = Option<fn() -> io::Result<Handle>>;

/// What a limiter passes to its backend. The backend forwards the methods of [`Backend`] that have the same names.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct BackendContext {
    description: Arc<str>,
    runtime: GetRuntime,
    /// A view can be dropped with its call, so probes use the backend of the original limit.
    original: Option<Weak<dyn Backend>>,
}

impl BackendContext {
    pub(crate) fn new(description: &str, runtime: GetRuntime) -> BackendContext {
        BackendContext { description: description.into(), runtime, original: None }
    }

    /// Creates the backend of a limit.
    pub(crate) fn attach<B: Backend + 'static>(&self, create: impl FnOnce(BackendContext) -> B) -> Arc<dyn Backend> {
        Arc::<B>::new_cyclic(|own| create(BackendContext { original: Some(Weak::<B>::clone(own)), ..self.clone() }))
    }

    /// Returns the description of the outermost `Store`, which can be a user's wrapper.
    #[must_use]
    pub fn describe(&self) -> String {
        self.description.to_string()
    }

    /// Starts an operation, and polls its reply, in the context of the runtime. It fails if the runtime cannot start.
    pub fn send(&self, start: impl FnOnce() -> Answer<Reply>) -> Sent {
        let runtime = match self.runtime.map(|runtime| runtime()).transpose() {
            Ok(runtime) => runtime,
            Err(error) => return Sent::Done(Err(Failure::Error(error.to_string()))),
        };
        let inside = runtime.as_ref().map(Handle::enter);
        // Otherwise tokio hides a reply that has arrived from a task that has used up its budget.
        let mut reply = unconstrained(start());
        drop(inside);
        Sent::Later(Box::pin(poll_fn(move |context| {
            let _inside = runtime.as_ref().map(Handle::enter);
            Pin::new(&mut reply).poll(context).map_err(|error| error.0)
        })))
    }

    pub fn probe(&self, key: Option<KeyRef<'_>>, health: &Arc<Health>, deadline_ms: u64) {
        if let (Some(original), Some(probing)) = (&self.original, health.begin_probing()) {
            self.run(probe(Weak::clone(original), key.map(OwnedKey::new), probing, deadline_ms));
        }
    }

    pub fn spawn(&self, task: Task<()>, at_most_ms: u64) {
        self.run(async move { timeout(Duration::from_millis(at_most_ms), task).await });
    }

    fn run(&self, task: impl Future<Output: Send> + Send + 'static) {
        if let Some(runtime) = self.runtime.map_or_else(|| Handle::try_current().ok(), |runtime| runtime().ok()) {
            runtime.spawn(task);
        }
    }
}

/// Peeks at a key until its server answers, the key has moved to another server, or the limit is dropped. It goes on
/// without callers, so that the first call after a failure is counted.
async fn probe(backend: Weak<dyn Backend>, key: Option<OwnedKey>, probing: Probing, deadline_ms: u64) {
    let key = key.as_ref().map(OwnedKey::as_key);
    let has_failed = |health: Arc<Health>| Arc::ptr_eq(&health, &probing.0) && health.is_troubled();
    while let Some(backend) = backend.upgrade().filter(|backend| backend.health(key).is_some_and(has_failed)) {
        let peek = Operation::Decide { key: key.unwrap_or(KeyRef::plain(&[])), cost: 1, take: false };
        let sent = backend.send(peek, Times { at_ms: None, deadline_ms, send_until_ms: now_ms() + deadline_ms });
        drop(backend);
        if let Sent::Later(reply) = sent {
            let _ = timeout(Duration::from_millis(deadline_ms), reply).await;
        }
        sleep(PROBE_PAUSE).await;
    }
}
