//! The channel from a store's limiters to its worker. The child of a fork gets its own.

use crate::call::{Call, Rules};
use crate::sql::RowKey;
use crate::url::Url;
use crate::worker::{Context, Worker};
use futures_util::{FutureExt, TryFutureExt};
use ratelimit_core::driver::{Health, Query, Reply};
use ratelimit_shared::catalog::Recorder;
use ratelimit_shared::net::lifetime_ms;
use ratelimit_shared::{Answer, PerProcess, StoreError, Times, deferred, now_ms};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;

pub(crate) struct Link {
    pub(crate) url: Arc<Url>,
    creates_tables: bool,
    process: PerProcess<Process>,
}

#[derive(Default)]
struct Process {
    /// When it is dropped, the worker finishes its calls and disconnects.
    inbox: Mutex<Option<UnboundedSender<Call>>>,
    health: Arc<Health>,
}

impl Link {
    pub(crate) fn new(url: Url, creates_tables: bool) -> Link {
        Link { url: Arc::new(url), creates_tables, process: PerProcess::new() }
    }

    /// Queues a call. The worker starts with the first one, and again if its runtime was shut down.
    pub(crate) fn send(
        &self,
        query: Query<()>,
        key: RowKey,
        rules: Arc<Rules>,
        recorder: Option<Arc<Recorder>>,
        mut times: Times,
    ) -> Answer<Reply> {
        times.send_until_ms = times.send_until_ms.min(now_ms().saturating_add(lifetime_ms(times.deadline_ms)));
        let ((reply, replied), process) = (oneshot::channel(), self.process.get(Process::default));
        let mut inbox = process.inbox.lock().unwrap_or_else(PoisonError::into_inner);
        inbox.take_if(|inbox| inbox.is_closed());
        let inbox = inbox.get_or_insert_with(|| {
            let ((inbox, calls), health) = (unbounded_channel(), Arc::clone(&process.health));
            let context = Context { url: Arc::clone(&self.url), health, creates_tables: self.creates_tables };
            tokio::spawn(deferred(|| Worker::new(context, calls).run()));
            inbox
        });
        // If the send fails, dropping the call fails it.
        let _ = inbox.send(Call { key, query, rules, times, recorder, reply });
        replied.unwrap_or_else(|_| Err(StoreError::new("the runtime was shut down"))).boxed()
    }

    pub(crate) fn health(&self) -> Arc<Health> {
        Arc::clone(&self.process.get(Process::default).health)
    }
}
