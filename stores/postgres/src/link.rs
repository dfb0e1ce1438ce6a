//! The channel from a store's limiters to its worker. The child of a fork gets its own.

use crate::call::{Call, Rules};
use crate::connection::{self, Connection, Proof};
use crate::history::History;
use crate::sql::RowKey;
use crate::url::Url;
use crate::worker::{Context, Worker};
use futures_util::{FutureExt, TryFutureExt};
use ratelimit_core::driver::{Health, Query, Reply};
use ratelimit_shared::catalog::Recorder;
use ratelimit_shared::net::{lifetime_ms, within};
use ratelimit_shared::{Answer, OpenError, PerProcess, StoreError, Times, deferred, now_ms};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex, PoisonError};
use std::{fmt, io};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::{Notify, oneshot};

pub(crate) struct Link {
    pub(crate) url: Arc<Url>,
    maintains_tables: bool,
    history: Arc<History>,
    leases: AtomicUsize,
    process: PerProcess<Process>,
}

#[derive(Default)]
struct Process {
    /// When it is dropped, the worker finishes its calls and disconnects.
    inbox: Mutex<Option<UnboundedSender<Call>>>,
    health: Arc<Health>,
    disconnect: Arc<Notify>,
}

impl Link {
    pub(crate) fn new(url: &str, maintains_tables: bool) -> Result<Link, OpenError> {
        let (url, history) = (Arc::new(Url::parse(url)?), History::of(url));
        Ok(Link { url, maintains_tables, history, leases: AtomicUsize::new(0), process: PerProcess::new() })
    }

    /// Opens a connection beside the worker's.
    pub(crate) async fn connect(&self, timeout_ms: u64) -> io::Result<Connection> {
        within(timeout_ms, connection::open(&self.url, &self.history, &AtomicU32::new(0), 0, Proof::Query)).await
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
            let context = Context {
                url: Arc::clone(&self.url),
                health,
                history: Arc::clone(&self.history),
                disconnect: Arc::clone(&process.disconnect),
                maintains_tables: self.maintains_tables,
            };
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

/// An open limiter's claim on the connection. Dropping it does not disconnect, because a program may create a limiter
/// for each request.
pub struct Lease {
    link: Arc<Link>,
    is_held: AtomicBool,
}

impl Lease {
    pub(crate) fn new(link: Arc<Link>) -> Lease {
        link.leases.fetch_add(1, SeqCst);
        Lease { link, is_held: AtomicBool::new(true) }
    }

    /// Ends the claim. If no other is left, the worker disconnects once it has finished its calls.
    pub fn close(&self) {
        self.release();
        let process = self.link.process.get(Process::default);
        let has_worker = process.inbox.lock().unwrap_or_else(PoisonError::into_inner).is_some();
        if has_worker && self.link.leases.load(SeqCst) == 0 {
            process.disconnect.notify_one();
        }
    }

    fn release(&self) {
        if self.is_held.swap(false, SeqCst) {
            self.link.leases.fetch_sub(1, SeqCst);
        }
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.release();
    }
}

impl fmt::Debug for Lease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Lease")
    }
}
