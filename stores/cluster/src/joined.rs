//! One process in one cluster, from joining until it has left.

use crate::config::ClusterConfig;
use crate::net::{CertificateFiles, Credentials, Hub, LastGood, Renew, Service, Settings, lock, system_resolver};
use crate::node::NodeId;
use ratelimit_core::driver::Health;
use ratelimit_shared::{OpenError, PerProcess, above_standard_streams, block_on};
use ring::rand::{SecureRandom, SystemRandom};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::net::TcpListener;
use tokio::runtime::Handle;

/// How long a dropped cluster may take to leave gracefully.
const DROP_DEADLINE: Duration = Duration::from_secs(5);
/// Time to close the connections after a deadline.
const CLOSING: Duration = Duration::from_secs(1);

/// The clusters of this process, also those that were dropped and are still leaving.
static SERVICES: PerProcess<Mutex<Vec<Weak<Service>>>> = PerProcess::new();

pub(crate) struct Joined {
    pub(crate) service: Arc<Service>,
    pub(crate) address: SocketAddr,
}

impl Joined {
    /// Starts listening and peer discovery. The child of a fork also dials its parent's port.
    pub(crate) fn start(
        config: &ClusterConfig,
        last_good: &LastGood,
        runtime: Option<Handle>,
        health: Arc<Health>,
        parent_port: Option<u16>,
    ) -> Result<Joined, OpenError> {
        let (listen, announce, tls) = config.check()?;
        let failed = |error: io::Error| OpenError::Address(format!("cannot listen on {listen}: {error}"));
        let runtime = runtime.map_or_else(ratelimit_shared::runtime, Ok).map_err(failed)?;
        let (listener, taken) = bind(listen, &runtime).map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        // Without TLS or `insecure`, a process neither listens nor dials beyond loopback.
        let is_local = tls.is_none() && !config.insecure && announce.is_none();
        let hub = Arc::new(Hub::new(new_id().map_err(failed)?, &config.name, is_local, config.max_identities, health));
        let settings = Settings {
            cluster: config.name.clone(),
            addresses: config.addresses.clone(),
            tls: tls.map(|tls| Credentials::new(tls, renewer(&config.certificate_files, last_good))),
            insecure: config.insecure,
            announce,
            address,
            is_port_configured: listen.port() != 0,
            taken: taken.then_some(listen),
            parent: parent_port.map(|port| SocketAddr::new(listen.ip(), port)),
        };
        let service = Service::start(hub, settings, listener, system_resolver(), runtime);
        let services = SERVICES.get(Mutex::default);
        let mut services = lock(&services);
        services.retain(|service| service.strong_count() > 0);
        services.push(Arc::downgrade(&service));
        Ok(Joined { service, address })
    }
}

impl Drop for Joined {
    fn drop(&mut self) {
        self.service.runtime.spawn(self.service.clone().leave(DROP_DEADLINE));
    }
}

/// Leaves every cluster that this process has joined, and blocks until that is done. Returns whether no counters were
/// lost. It also waits for a handover that is already in progress, up to `deadline`.
///
/// Call it last, because later calls to those clusters are store failures. It must not run on a thread of a
/// cluster's runtime.
pub fn leave_all(deadline: Duration) -> bool {
    block_on(leave_all_async(deadline), deadline.saturating_add(CLOSING)).unwrap_or(false)
}

/// Like [`leave_all`], but without blocking. The caller needs no runtime.
#[doc(hidden)]
pub async fn leave_all_async(deadline: Duration) -> bool {
    let services: Vec<_> = lock(&SERVICES.get(Mutex::default)).iter().filter_map(Weak::upgrade).collect();
    let tasks: Vec<_> = services.iter().map(|service| service.runtime.spawn(service.clone().leave(deadline))).collect();
    let mut are_confirmed = true;
    for task in tasks {
        are_confirmed &= task.await.unwrap_or(false);
    }
    are_confirmed
}

/// Returns the function that rereads the certificate files, if there are any.
fn renewer(files: &CertificateFiles, last_good: &LastGood) -> Option<Renew> {
    if *files == CertificateFiles::default() {
        return None;
    }
    let (files, last_good) = (files.clone(), last_good.clone());
    Some(Arc::new(move || files.renew(&last_good)))
}

/// Listens on the address, or on a free port if it is taken. Also returns whether it was taken.
fn bind(address: SocketAddr, runtime: &Handle) -> io::Result<(TcpListener, bool)> {
    let listen = |address| above_standard_streams(|| std::net::TcpListener::bind(address));
    let (listener, taken) = match listen(address) {
        Err(error) if error.kind() == ErrorKind::AddrInUse => (listen(SocketAddr::new(address.ip(), 0))?, true),
        listener => (listener?, false),
    };
    listener.set_nonblocking(true)?;
    let _entered = runtime.enter();
    Ok((TcpListener::from_std(listener)?, taken))
}

fn new_id() -> io::Result<NodeId> {
    let mut random = [0; 8];
    SystemRandom::new().fill(&mut random).map_err(|_| io::Error::other("the system gives no random numbers"))?;
    let started = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let started_ms = u64::try_from(started.as_millis()).unwrap_or(u64::MAX);
    Ok(NodeId { started_ms, random: u64::from_le_bytes(random) })
}
