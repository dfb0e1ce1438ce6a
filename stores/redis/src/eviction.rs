//! Warns about a server that evicts counters when it is full, because no reply reveals an eviction.

use crate::address::Node;
use crate::connection::Connection;
use crate::info::Info;
use crate::pipeline::Peer;
use ratelimit_redis_script::errors::is_exhausted;
use ratelimit_shared::PerProcess;
use ratelimit_shared::net::{lifetime_ms, within_after_dns};
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::sync::{Mutex, PoisonError, Weak};
use std::time::Duration;
use tokio::time::sleep;

/// Several URLs can name the same server.
static WARNED: PerProcess<Mutex<BTreeSet<Node>>> = PerProcess::new();
/// The pause after a query that the server was too busy for.
const RETRY: Duration = Duration::from_secs(60);

/// Warns once per server. If a proxy or an ACL rejects `INFO`, nothing happens.
pub(crate) async fn warn_if_evicting(peer: Weak<Peer>) {
    while let Some(peer) = peer.upgrade() {
        let query = async { Info::query(&mut Connection::to_server(&peer.address, &peer.node).await?, "memory").await };
        match within_after_dns(lifetime_ms(0), query).await {
            Ok(info) => return warn_once(&peer.node, &info),
            Err(error) if error.kind() == ErrorKind::TimedOut || is_exhausted(&error.to_string()) => drop(peer),
            Err(_) => return,
        }
        sleep(RETRY).await;
    }
}

fn warn_once(node: &Node, info: &Info) {
    if let Some(policy) = info.evicting_policy()
        && WARNED.get(Mutex::default).lock().unwrap_or_else(PoisonError::into_inner).insert(node.clone())
    {
        log::warn!(
            target: "ratelimit",
            "the Redis server {node} has maxmemory-policy {policy}, so it evicts counters and blocks when it is full; \
             set maxmemory-policy to noeviction"
        );
    }
}
