//! A process in a cluster, as a store for limiters.

use crate::call::Limit;
use crate::config::ClusterConfig;
use crate::counts::ClusterCounts;
use crate::joined::Joined;
use crate::net::lock;
use ratelimit_core::Policy;
use ratelimit_core::driver::Health;
use ratelimit_shared::{Counts, OpenError, PerProcess, Store, StoreError};
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU16, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// A process in a cluster. Its limiters share their counts with those of the other processes.
///
/// A process joins once, and uses the cluster for all its limiters. Copies are the same cluster. When the last copy and the
/// last limiter are dropped, the process leaves in the background; [`leave`](Cluster::leave) also waits for that.
///
/// The child of a fork joins at its first call, as a new process.
#[derive(Clone)]
pub struct Cluster(Arc<Inherited>);

/// What the child of a fork takes from its parent.
struct Inherited {
    config: ClusterConfig,
    ip: IpAddr,
    /// The port of this process; in a child that has not joined yet, that of its parent.
    port: AtomicU16,
    has_left: AtomicBool,
    own: PerProcess<Own>,
}

/// What each process has for itself.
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
    /// Joins the cluster. Returns at once: the other processes are searched in the background, and calls wait until they
    /// are found. It is no error if none runs.
    ///
    /// # Errors
    /// If a value of the configuration is wrong, or the address to listen on cannot be used.
    pub fn join(mut config: ClusterConfig) -> Result<Cluster, OpenError> {
        let runtime = config.runtime.take();
        let health = Arc::<Health>::default();
        let joined = Joined::start(&config, runtime, health.clone(), None)?;
        let (ip, port, own) = (joined.address.ip(), joined.address.port().into(), PerProcess::new());
        own.get(|| Own { health, joined: Mutex::new(Some(Arc::new(joined))) });
        Ok(Cluster(Arc::new(Inherited { config, ip, port, has_left: AtomicBool::new(false), own })))
    }

    /// Returns the address on which this process listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.joined().map_or_else(|_| self.last_address(), |joined| joined.address)
    }

    /// Leaves the cluster: gives the counts of this process to the others, then closes its connections. Later calls fail.
    ///
    /// Returns true if another process confirmed the counts before the deadline, or no other one stays. Otherwise up to
    /// one limit for each key may be granted again.
    pub async fn leave(&self, deadline: Duration) -> bool {
        self.0.has_left.store(true, Ordering::Relaxed);
        let joined = lock(&self.0.own.get(Own::default).joined).clone();
        match joined {
            // On the cluster's runtime, so the caller needs none.
            Some(joined) => joined.service.runtime.spawn(joined.service.clone().leave(deadline)).await.unwrap_or(false),
            None => true,
        }
    }

    /// Returns this process as a member. The child of a fork joins now.
    pub(crate) fn joined(&self) -> Result<Arc<Joined>, StoreError> {
        let Inherited { config, port, has_left, own, .. } = &*self.0;
        let own = own.get(Own::default);
        let mut joined = lock(&own.joined);
        if let Some(joined) = &*joined {
            return Ok(joined.clone());
        }
        if has_left.load(Ordering::Relaxed) {
            return Err(StoreError::new("this process has left the cluster"));
        }
        let parent_port = port.load(Ordering::Relaxed);
        let child = Joined::start(config, None, own.health.clone(), Some(parent_port))
            .map_err(|error| StoreError::new(format!("cannot join the cluster after a fork: {error}")))?;
        port.store(child.address.port(), Ordering::Relaxed);
        Ok(joined.insert(Arc::new(child)).clone())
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
        let limit = Limit::new(name, policies);
        limit.records()?;
        Ok(ClusterCounts::open(self.clone(), limit, policies.into()))
    }

    fn describe(&self) -> String {
        format!("cluster://{}?listen={}", self.0.config.addresses.join(","), self.last_address())
    }
}
