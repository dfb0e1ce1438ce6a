//! A custom store that consists of one increment function.

use crate::blocking::run_blocking;
use crate::error::OpenError;
use crate::store::{Answer, Counts, Store, StoreError};
use ratelimit_core::{Clock, Decision, Hit, Increments, KeyRef, Policy};
use std::fmt;
use std::future::Future;
use std::sync::Arc;

type Function = dyn Fn(Hit) -> Answer<u64> + Send + Sync;

/// A custom store: a function that adds 1 to a counter in any database, and returns the new value.
///
/// The function must be atomic per key. The store supports one fixed window and checks of cost 1. Denied calls are
/// counted too.
///
/// ```
/// use ratelimit_core::{Hit, Policy};
/// use ratelimit_shared::{Increment, Shared};
/// use std::collections::HashMap;
/// use std::sync::Mutex;
///
/// # tokio::runtime::Builder::new_current_thread().enable_time().build()?.block_on(async {
/// let table = Mutex::new(HashMap::new());
/// let store = Increment::new(move |hit: Hit| {
///     let mut table = table.lock().expect("no thread panicked");
///     let count = table.entry((hit.key, hit.window)).or_insert(0);
///     *count += 1;
///     std::future::ready(Ok::<u64, std::io::Error>(*count))
/// });
/// let limiter = Shared::new(&Policy::parse_stack("100/minute")?, "login", &store)?;
/// assert!(limiter.check("ada").await.is_allowed());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// # })?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone)]
pub struct Increment(Arc<Function>);

impl Increment {
    /// Creates a store from an async function. Its [`Hit`] argument identifies the counter to increment.
    pub fn new<F, A, E>(increment: F) -> Increment
    where
        F: Fn(Hit) -> A + Send + Sync + 'static,
        A: Future<Output = Result<u64, E>> + Send + 'static,
        E: fmt::Display,
    {
        Increment(Arc::new(move |hit| {
            let count = increment(hit);
            Box::pin(async { count.await.map_err(StoreError::new) })
        }))
    }

    /// Creates a store from a blocking function, which runs in tokio's pool of blocking threads.
    pub fn blocking<F, E>(increment: F) -> Increment
    where
        F: Fn(Hit) -> Result<u64, E> + Send + Sync + 'static,
        E: fmt::Display,
    {
        let increment = Arc::new(increment);
        Increment(Arc::new(move |hit| {
            let increment = Arc::clone(&increment);
            Box::pin(async move {
                let count = run_blocking(move || increment(hit).map_err(StoreError::new));
                // In a task, a new blocking thread inherits our runtime's signal mask and not the caller's. On the
                // program's runtime, nothing may be running tasks.
                #[cfg(feature = "runtime")]
                if crate::runtime::is_own_runtime() {
                    return tokio::spawn(count).await.map_err(StoreError::new)?.map_err(StoreError::new)?;
                }
                count.await.map_err(StoreError::new)?
            })
        }))
    }
}

impl Store for Increment {
    fn open(&self, name: &str, policies: &[Policy]) -> Result<Arc<dyn Counts>, OpenError> {
        let increments = Increments::new(name, policies)?;
        Ok(Arc::new(IncrementCounts {
            function: Arc::clone(&self.0),
            increments: Arc::new(increments),
            clock: Clock::system(),
        }))
    }
}

#[derive(Clone)]
struct IncrementCounts {
    function: Arc<Function>,
    increments: Arc<Increments>,
    clock: Clock,
}

impl Counts for IncrementCounts {
    fn decide(&self, key: KeyRef<'_>, now_ms: Option<u64>, _: u32, _: bool) -> Answer<Decision> {
        let now_ms = now_ms.unwrap_or_else(|| self.clock.now_ms());
        let (count, increments) = ((self.function)(self.increments.hit(key, now_ms)), Arc::clone(&self.increments));
        Box::pin(async move { Ok(increments.decide(count.await?, now_ms)) })
    }

    fn refund(&self, _: KeyRef<'_>, _: &Decision, _: Option<u64>) -> Answer<u32> {
        Box::pin(std::future::ready(Ok(0)))
    }

    fn reset(&self, _: KeyRef<'_>) -> Answer<bool> {
        Box::pin(std::future::ready(Ok(false)))
    }

    fn clear(&self) -> Answer<()> {
        Box::pin(std::future::ready(Ok(())))
    }

    fn with_policies(&self, policies: &[Policy]) -> Option<Arc<dyn Counts>> {
        Some(Arc::new(IncrementCounts {
            increments: Arc::new(self.increments.with_policies(policies).ok()?),
            ..self.clone()
        }))
    }

    fn reads_window_codes(&self) -> bool {
        true
    }

    fn only_counts(&self) -> bool {
        true
    }
}

impl fmt::Debug for Increment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Increment")
    }
}

impl fmt::Debug for IncrementCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Increment")
    }
}
