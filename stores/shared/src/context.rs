//! What the backends on tokio have in common: their runtime, their background tasks and their name in warnings.

use crate::catalog::Recorder;
use crate::store::{Answer, Store};
use ratelimit_core::Policy;
use ratelimit_core::driver::{Executor, Failure, Reply, Sent, Task};
use std::future::{poll_fn, ready};
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::task::{JoinSet, unconstrained};
use tokio::time::{sleep, timeout};

/// Returns the runtime of a limiter. With `None`, as for direct calls of `Counts`, each call uses that of its caller.
type GetRuntime = Option<fn() -> io::Result<Handle>>;

/// What a limiter passes to its backend. It is also the backend's executor.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct BackendContext {
    description: Arc<str>,
    runtime: GetRuntime,
    writes_catalog: bool,
}

impl BackendContext {
    /// With `writes_catalog`, a store that has a catalog records the limit there.
    pub fn new(store: &dyn Store, runtime: GetRuntime, writes_catalog: bool) -> BackendContext {
        BackendContext { description: store.describe().into(), runtime, writes_catalog }
    }

    /// Returns the recorder for a store that has a catalog, unless this limiter must not write to it. `store` identifies
    /// the server, which a wrapper's description may not.
    #[must_use]
    pub fn recorder(&self, store: &str, name: &str, policies: &[Policy]) -> Option<Arc<Recorder>> {
        self.writes_catalog.then(|| Arc::new(Recorder::new(store, name, policies)))
    }

    /// Returns the description of the outermost `Store`, which can be a user's wrapper.
    #[must_use]
    pub fn describe(&self) -> String {
        self.description.to_string()
    }

    /// Starts an operation, and polls its reply, in the context of the runtime. It fails if the runtime cannot start.
    pub fn send(&self, start: impl FnOnce() -> Answer<Reply>) -> Sent {
        self.run(start).map_or_else(|failure| Sent::Done(Err(failure)), Sent::Later)
    }

    /// Does what [`send`](BackendContext::send) does, for any type of reply.
    pub(crate) fn run<T: Send + 'static>(
        &self,
        start: impl FnOnce() -> Answer<T>,
    ) -> Result<Task<Result<T, Failure>>, Failure> {
        let runtime = self.runtime.map(|runtime| runtime()).transpose();
        let runtime = runtime.map_err(|error| Failure::Error(error.to_string()))?;
        // A thread that is exiting, as in `atexit` or a destructor, cannot enter a runtime.
        if let Some(runtime) = &runtime
            && Handle::try_current().is_err_and(|error| error.is_thread_local_destroyed())
        {
            return Ok(poll_in_task(runtime, start()));
        }
        let inside = runtime.as_ref().map(Handle::enter);
        // `unconstrained`, or tokio would hide a reply that has arrived from a task that has used up its budget.
        let mut reply = unconstrained(start());
        drop(inside);
        Ok(Box::pin(poll_fn(move |context| {
            let _inside = runtime.as_ref().map(Handle::enter);
            Pin::new(&mut reply).poll(context).map_err(|error| error.0)
        })))
    }

    /// Runs a future as a task of the runtime, whether or not its result is polled. Dropping the result ends the task.
    pub(crate) fn run_in_task<T: Send + 'static>(&self, reply: Answer<T>) -> Task<Result<T, Failure>> {
        match self.task_runtime() {
            Ok(runtime) => poll_in_task(&runtime, reply),
            Err(error) => Box::pin(ready(Err(Failure::Error(error.to_string())))),
        }
    }

    fn task_runtime(&self) -> io::Result<Handle> {
        self.runtime.map_or_else(|| Handle::try_current().map_err(io::Error::other), |runtime| runtime())
    }
}

impl Executor for BackendContext {
    fn sleep(&self, ms: u64) -> Task<()> {
        Box::pin(async move { sleep(Duration::from_millis(ms)).await })
    }

    fn spawn(&self, task: Task<()>, at_most_ms: u64) {
        if let Ok(runtime) = self.task_runtime() {
            runtime.spawn(async move { timeout(Duration::from_millis(at_most_ms), task).await });
        }
    }
}

/// Has the runtime poll a reply.
fn poll_in_task<T: Send + 'static>(runtime: &Handle, reply: Answer<T>) -> Task<Result<T, Failure>> {
    // Dropping the set drops the reply, as cancelling a call must.
    let mut task = JoinSet::new();
    task.spawn_on(reply, runtime);
    Box::pin(async move {
        match task.join_next().await {
            Some(Ok(reply)) => reply.map_err(|error| error.0),
            _ => Err(Failure::Error("the store's task has panicked".into())),
        }
    })
}
