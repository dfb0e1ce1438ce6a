//! Iterates over the keys of one server. It has its own connection, because some proxies close one that sends `SCAN`.

use crate::address::{Address, Node};
use crate::attempts::within;
use crate::connection::Connection;
use redis::cmd;
use std::io;

pub(crate) struct Scan {
    pub(crate) connection: Connection,
    /// `None` after the last page.
    cursor: Option<String>,
    timeout_ms: u64,
}

impl Scan {
    /// Connects to a server. The timeout is for each step.
    pub(crate) async fn start(address: &Address, node: &Node, timeout_ms: u64) -> io::Result<Scan> {
        let connection = within(timeout_ms, Connection::to_server(address, node)).await?;
        Ok(Scan { connection, cursor: Some("0".to_owned()), timeout_ms })
    }

    /// Returns the names that match among about `count` more keys, or `None` at the end. A name can come twice.
    pub(crate) async fn next_page(&mut self, pattern: &str, count: u64) -> io::Result<Option<Vec<Vec<u8>>>> {
        let Some(cursor) = self.cursor.take() else { return Ok(None) };
        let scan = cmd("SCAN").arg(cursor).arg("MATCH").arg(pattern).arg("COUNT").arg(count).take();
        let found = within(self.timeout_ms, self.connection.query(scan)).await;
        let (next, names): (String, _) = found.map_err(|error| io::Error::other(format!("SCAN: {error}")))?;
        self.cursor = Some(next).filter(|cursor| cursor != "0");
        Ok(Some(names))
    }
}
