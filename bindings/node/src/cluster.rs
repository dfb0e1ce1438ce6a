//! Clusters of processes.

use log::{Level, LevelFilter, Log, Metadata, Record};
use napi_derive::napi;
use ratelimit_any::{ClusterConfig, ClusterStatus};
use ratelimit_javascript::{Engine, Mailbox, Result, text, unpack};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

/// This process as a member of a cluster.
#[napi]
#[derive(Debug)]
pub struct Membership {
    cluster: ratelimit_any::Cluster,
}

/// The fields of `ClusterStatus` in `node/src/stores/cluster.ts`. A leader of `None` is left out.
#[napi(object, object_from_js = false)]
#[derive(Debug)]
pub struct Status {
    /// The address of the leader.
    pub leader: Option<String>,
    /// Whether this process is the leader.
    pub is_leader: bool,
    /// The addresses of the members that are reached.
    pub connected: Vec<String>,
    /// The addresses of the members that are not.
    pub missing: Vec<String>,
}

impl From<ClusterStatus> for Status {
    fn from(ClusterStatus { leader, is_leader, connected, missing, .. }: ClusterStatus) -> Status {
        Status { leader, is_leader, connected, missing }
    }
}

#[napi]
impl Membership {
    /// Returns the leader and the connected and missing members.
    #[napi(catch_unwind)]
    #[must_use]
    pub fn status(&self) -> Status {
        self.cluster.status().into()
    }
}

/// Returns the status of a limiter's cluster, or `None` for another store. A `cluster://` URL has no `Membership`.
#[napi(catch_unwind)]
pub fn cluster_status(engine: &Engine, limiter: u32) -> Result<Option<Status>> {
    Ok(engine.handle(limiter)?.cluster_status().map(Status::from))
}

/// Joins a cluster. The options are a packed list of names and values.
#[napi(catch_unwind)]
pub fn join(addresses: Vec<String>, options: &[u8], max_identities: Option<i64>) -> Result<Membership> {
    let mut config = ClusterConfig::new(addresses);
    for [name, value] in unpack(options)?.as_chunks().0 {
        config.set(text(name), value)?;
    }
    if let Some(most) = max_identities {
        config = config.max_identities(most.unsigned_abs());
    }
    Ok(Membership { cluster: ratelimit_any::Cluster::join(config)? })
}

/// Opens a limiter in a cluster.
#[napi(catch_unwind)]
pub fn in_cluster(engine: &Engine, policies: &[f64], options: &[u8], membership: &Membership) -> Result<u32> {
    engine.open(policies, &engine.options(options)?.store(Arc::new(membership.cluster.clone())))
}

/// Starts leaving a cluster. The call's result is 1 if the counters were handed over, or no other member remains.
#[napi(catch_unwind)]
pub fn leave(engine: &Engine, membership: &Membership, deadline_ms: i64) -> Result<u32> {
    let (cluster, deadline) = (membership.cluster.clone(), Duration::from_millis(deadline_ms.unsigned_abs()));
    engine.wait_for(Box::pin(async move { cluster.leave(deadline).await }))
}

/// Starts leaving all clusters. The call's result is 1 if each handover was confirmed, or no other member remains.
#[napi(catch_unwind)]
pub fn leave_all(engine: &Engine, deadline_ms: i64) -> Result<u32> {
    engine.wait_for(Box::pin(ratelimit_any::leave_all_async(Duration::from_millis(deadline_ms.unsigned_abs()))))
}

/// Forwards the warnings of stores from the `log` crate to JavaScript.
struct Forward;

static MAILBOXES: Mutex<Vec<Weak<Mailbox>>> = Mutex::new(Vec::new());

impl Log for Forward {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target().starts_with("ratelimit") && metadata.level() <= Level::Warn
    }

    fn log(&self, record: &Record<'_>) {
        if self.enabled(record.metadata()) {
            let mailboxes = MAILBOXES.lock().unwrap_or_else(PoisonError::into_inner).clone();
            mailboxes.iter().filter_map(Weak::upgrade).for_each(|mailbox| mailbox.warn(&record.args().to_string()));
        }
    }

    fn flush(&self) {}
}

pub(crate) fn forward_warnings(mailbox: &Arc<Mailbox>) {
    let mut mailboxes = MAILBOXES.lock().unwrap_or_else(PoisonError::into_inner);
    mailboxes.retain(|other| other.strong_count() > 0);
    mailboxes.push(Arc::downgrade(mailbox));
    // This fails if an earlier call has already set the logger.
    if log::set_logger(&Forward).is_ok() {
        log::set_max_level(LevelFilter::Warn);
    }
}
