//! Warns about a server that evicts counters when it is full, because no reply reveals an eviction.

use crate::address::Node;
use crate::attempts::{lifetime_ms, within};
use crate::connection::Connection;
use crate::info::Info;
use crate::pipeline::Peer;
use ratelimit_shared::PerProcess;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

/// Several URLs can name the same server.
static WARNED: PerProcess<Mutex<BTreeSet<Node>>> = PerProcess::new();

/// Warns once per server. If a proxy or an ACL rejects `INFO`, nothing happens.
pub(crate) async fn warn_if_evicting(peer: Arc<Peer>) {
    let Peer { address, node, .. } = &*peer;
    let query = async { Info::query(&mut Connection::to_server(address, node).await?, "memory").await };
    if let Ok(info) = within(lifetime_ms(0), query).await
        && let Some(policy) = info.evicting_policy()
        && WARNED.get(Mutex::default).lock().unwrap_or_else(PoisonError::into_inner).insert(node.clone())
    {
        log::warn!(
            target: "ratelimit",
            "the Redis server {node} has maxmemory-policy {policy}, so it evicts counters and blocks when it is full; \
             set maxmemory-policy to noeviction"
        );
    }
}
