//! The channel from a store's limiters to its worker. The child of a fork gets its own.

use crate::call::Call;
use crate::connect::connector::{self, Proof};
use crate::connection::Connection;
use crate::context::Context;
use crate::history::History;
use crate::url::Url;
use crate::worker::Worker;
use ratelimit_core::driver::{DEFAULT_DEADLINE_MS, Health};
use ratelimit_shared::catalog::Audit;
use ratelimit_shared::net::StoreTask;
use ratelimit_shared::{OpenError, PerProcess};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::{fmt, io};

pub(crate) struct Link {
    pub(crate) url: Arc<Url>,
    pub(crate) audit: Arc<Audit>,
    maintains_tables: bool,
    history: Arc<History>,
    leases: AtomicUsize,
    task: PerProcess<StoreTask<Context, Call>>,
}

impl Link {
    pub(crate) fn new(url: &str, maintains_tables: bool) -> Result<Link, OpenError> {
        OpenError::check_url_length(url)?;
        let (url, history) = (Arc::new(Url::parse(url)?), History::of(url));
        Ok(Link {
            url,
            audit: Arc::default(),
            maintains_tables,
            history,
            leases: AtomicUsize::new(0),
            task: PerProcess::new(),
        })
    }

    /// Opens a connection beside the worker's. It has no timeout.
    pub(crate) async fn connect(&self) -> io::Result<Connection> {
        connector::open(&self.url, &self.history, 0, Proof::Query, DEFAULT_DEADLINE_MS).await
    }

    /// Queues a call.
    pub(crate) fn send(&self, call: Call) {
        let task = self.task();
        task.state.announce_thaw();
        task.send(call, |context, calls| Worker::new(context, calls).run());
    }

    pub(crate) fn health(&self) -> Arc<Health> {
        Arc::clone(&self.task().state.health)
    }

    fn task(&self) -> Arc<StoreTask<Context, Call>> {
        self.task.get(|| StoreTask::new(Context::new(self.url.clone(), self.history.clone(), self.maintains_tables)))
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
        let task = self.link.task();
        if task.has_started() && self.link.leases.load(SeqCst) == 0 {
            task.state.disconnect.notify_one();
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
