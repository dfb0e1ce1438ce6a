//! Cluster membership as a store for limiters.

use crate::config::ClusterConfig;
use crate::counts::ClusterBackend;
use crate::joined::Joined;
use crate::net::{Certificates, LastGood, lock};
use crate::status::ClusterStatus;
use ratelimit_core::Policy;
use ratelimit_core::driver::Health;
use ratelimit_shared::{
    BackendContext, Counts, OpenError, OpenedBackend, PerProcess, Store, StoreError, block_on, built_in, spawn_thread,
};
use std::any::Any;
use std::error::Error;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU16, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::oneshot;

/// This process's membership in a cluster. Its limiters share their counters with those of the other processes.
///
/// Join once per process, and use the cluster for all limiters. Clones refer to the same membership. When the last
/// clone and the last limiter are dropped, the process leaves in the background. Call [`leave`](Cluster::leave) to wait
/// for that.
///
/// The child of a fork joins as a new member on its first call.
#[derive(Clone)]
pub struct Cluster(Arc<Inherited>);

/// The state that the child of a fork inherits.
struct Inherited {
    config: ClusterConfig,
    /// The certificates of `config`, or their latest valid renewal.
    last_good: LastGood,
    ip: IpAddr,
    /// The port of this process; in a child that has not joined yet, that of its parent.
    port: AtomicU16,
    has_left: AtomicBool,
    own: PerProcess<Own>,
}

/// The state that is recreated after a fork.
#[derive(Default)]
struct Own {
    health: Arc<Health>,
    joined: Mutex<Option<Arc<Joined>>>,
}

impl fmt::Debug for Cluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").field("address", &self.last_address()).finish_non_exhaustive()
    }
}

impl Cluster {
    /// Joins the cluster. Returns immediately: peers are discovered in the background, and calls wait for that. It is
    /// not an error if no peer is running.
    ///
    /// # Errors
    /// If the configuration is invalid, or the listen address cannot be bound.
    pub fn join(mut config: ClusterConfig) -> Result<Cluster, OpenError> {
        let runtime = config.runtime.take();
        let health = Arc::<Health>::default();
        let last_good = LastGood::new(Arc::new(config.certificates.clone().unwrap_or_default()).into());
        let joined = Joined::start(&config, &last_good, runtime, health.clone(), None)?;
        let (ip, port, own) = (joined.address.ip(), joined.address.port().into(), PerProcess::new());
        own.get(|| Own { health, joined: Mutex::new(Some(Arc::new(joined))) });
        Ok(Cluster(Arc::new(Inherited { config, last_good, ip, port, has_left: AtomicBool::new(false), own })))
    }

    /// Returns the address on which this process listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.joined().map_or_else(|_| self.last_address(), |joined| joined.address)
    }

    /// Returns the leader and the connected and missing members, as this process sees them now. It does no I/O.
    ///
    /// In the child of a fork, all fields are empty until its first call joins the cluster.
    ///
    /// ```
    /// # use ratelimit_cluster::{Cluster, ClusterConfig};
    ///
    /// let cluster = Cluster::join(ClusterConfig::new(Vec::<String>::new()).listen("127.0.0.1:0"))?;
    /// assert!(cluster.status().missing.is_empty());
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub fn status(&self) -> ClusterStatus {
        self.member().map(|joined| joined.service.status()).unwrap_or_default()
    }

    /// Leaves gracefully: hands this process's counters to its peers, then closes its connections. Later calls are
    /// store failures.
    ///
    /// Returns true if a peer confirmed the counters before the deadline, or no peer remains. Otherwise up to one limit
    /// per key may be granted again.
    pub async fn leave(&self, deadline: Duration) -> bool {
        self.0.has_left.store(true, Ordering::Relaxed);
        match self.member() {
            // On the cluster's runtime, so the caller needs none.
            Some(joined) => joined.service.runtime.spawn(joined.service.clone().leave(deadline)).await.unwrap_or(false),
            None => true,
        }
    }

    /// Returns this process as a member, or `None` in the child of a fork that has not joined.
    fn member(&self) -> Option<Arc<Joined>> {
        lock(&self.0.own.get(Own::default).joined).clone()
    }

    /// Returns this process as a member. The child of a fork joins now.
    pub(crate) fn joined(&self) -> Result<Arc<Joined>, StoreError> {
        let Inherited { port, has_left, own, .. } = &*self.0;
        let own = own.get(Own::default);
        let mut joined = lock(&own.joined);
        if let Some(joined) = &*joined {
            return Ok(joined.clone());
        }
        if has_left.load(Ordering::Relaxed) {
            return Err(StoreError::new("this process has left the cluster"));
        }
        let child = self
            .join_as_child()
            .map_err(|error| StoreError::new(format!("cannot join the cluster after a fork: {error}")))?;
        port.store(child.address.port(), Ordering::Relaxed);
        Ok(joined.insert(Arc::new(child)).clone())
    }

    /// Joins on another thread, because generating a TLS key needs more stack than the caller of a check may have.
    fn join_as_child(&self) -> Result<Joined, Box<dyn Error>> {
        let (inherited, health, (sender, receiver)) = (Arc::clone(&self.0), self.health(), oneshot::channel());
        spawn_thread("ratelimit-join", move || {
            let parent_port = inherited.port.load(Ordering::Relaxed);
            let mut config = inherited.config.clone();
            if let Some(certificates) = &mut config.certificates {
                *certificates = Certificates::clone(&inherited.last_good.load());
            }
            let _ = sender.send(Joined::start(&config, &inherited.last_good, None, health, Some(parent_port)));
        })?;
        Ok(block_on(receiver, Duration::MAX).and_then(Result::ok).ok_or("its thread has panicked")??)
    }

    pub(crate) fn health(&self) -> Arc<Health> {
        self.0.own.get(Own::default).health.clone()
    }

    fn last_address(&self) -> SocketAddr {
        SocketAddr::new(self.0.ip, self.0.port.load(Ordering::Relaxed))
    }
}

impl Store for Cluster {
    fn open(&self, name: &str, policies: &[Policy]) -> Result<Arc<dyn Counts>, OpenError> {
        built_in(self.clone(), name, policies)
    }

    fn open_backend(&self, name: &str, policies: &[Policy], context: BackendContext) -> OpenedBackend {
        ClusterBackend::open(self.clone(), name, policies, context)
    }

    fn describe(&self) -> String {
        format!("cluster://{}?listen={}", self.0.config.addresses.join(","), self.last_address())
    }

    fn as_any(&self) -> Option<&dyn Any> {
        Some(self)
    }
}
