//! Deletes all keys of a limiter. It has connections of its own, because some proxies close one that sends `SCAN`.

use crate::address::{Address, Node};
use crate::attempts::{reconnect_after_ms, within};
use crate::connection::Connection;
use crate::lookup::look_up;
use futures_util::future::join_all;
use redis::cmd;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

/// The `COUNT` of each `SCAN`. The server handles other calls between the steps.
const STEP: usize = 1000;

/// Deletes all keys whose names match the pattern. The deadline is for each step.
pub(crate) async fn clear(
    address: Arc<Address>,
    discovery_nodes: Vec<Node>,
    pattern: String,
    deadline_ms: u64,
) -> io::Result<()> {
    let step_ms = reconnect_after_ms(deadline_ms);
    let topology = within(step_ms, look_up(address.clone(), discovery_nodes, None)).await?;
    let nodes: BTreeSet<_> = topology.primaries.into_iter().map(|(_, node)| node).collect();
    join_all(nodes.iter().map(|node| clear_server(&address, node, &pattern, step_ms))).await.into_iter().collect()
}

async fn clear_server(address: &Address, node: &Node, pattern: &str, step_ms: u64) -> io::Result<()> {
    let mut connection = within(step_ms, Connection::to_server(address, node)).await?;
    let mut cursor = "0".to_owned();
    loop {
        let scan = cmd("SCAN").arg(&cursor).arg("MATCH").arg(pattern).arg("COUNT").arg(STEP).take();
        let found = within(step_ms, connection.query(scan)).await;
        let (next, keys): (String, Vec<Vec<u8>>) = found.map_err(|error| io::Error::other(format!("SCAN: {error}")))?;
        let unlinks: Vec<_> = keys.into_iter().map(|key| cmd("UNLINK").arg(key).take()).collect();
        within(step_ms, connection.query_all(&unlinks)).await?;
        if next == "0" {
            return Ok(());
        }
        cursor = next;
    }
}
