//! What a server reports about itself in reply to `INFO`.

use crate::connection::Connection;
use redis::cmd;
use std::io;

/// One section of `INFO`.
pub(crate) struct Info(String);

impl Info {
    /// Queries a section such as `memory`. Use a separate connection: some proxies close one that sends `INFO`.
    pub(crate) async fn query(connection: &mut Connection, section: &str) -> io::Result<Info> {
        connection.query(cmd("INFO").arg(section).take()).await.map(Info)
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))
    }

    /// Returns the eviction policy in the section `memory`, if the server evicts counters when it is full.
    pub(crate) fn evicting_policy(&self) -> Option<&str> {
        let is_bounded = self.get("maxmemory").is_some_and(|bytes| bytes != "0");
        self.get("maxmemory_policy").filter(|policy| is_bounded && *policy != "noeviction")
    }
}
