//! Rate limits that many machines share through Redis or Valkey.

#![forbid(unsafe_code)]

mod address;
mod attempts;
mod call;
mod clear;
mod connection;
mod counts;
mod link;
mod login;
mod lookup;
mod pipeline;
mod router;
mod server;
mod tls;

use address::Address;
use counts::RedisCounts;
use link::Link;
use ratelimit_core::Policy;
use ratelimit_shared::{Counts, OpenError, Store};
use std::fmt;
use std::sync::Arc;

/// A Redis or Valkey server, a server behind Sentinels, or a cluster.
///
/// All limiters of a store use one connection to each server. It is made at the first call, and made again when it is lost. The calls
/// need a Tokio runtime with I/O and time.
///
/// A clone is the same store.
#[derive(Clone)]
pub struct Redis {
    link: Arc<Link>,
}

impl Redis {
    /// Returns the store at an address, such as `redis://:password@host:6379/0`. Does not connect yet.
    ///
    /// | address | server |
    /// |---|---|
    /// | `redis://user:password@host:6379/0` | one server; all but the host can be left out |
    /// | `rediss://host:6379` | the same with TLS |
    /// | `unix:///path/to/redis.sock` | one server of this machine |
    /// | `redis+sentinel://host:26379,host2:26379/service` | the current server of a service, from its Sentinels |
    /// | `redis+cluster://host:7000,host2:7000` | a cluster, known from some of its nodes |
    ///
    /// `valkey` means the same as `redis`.
    ///
    /// # Errors
    /// If the address is in no such form. The message says what to write, and never shows the password.
    pub fn new(url: &str) -> Result<Redis, OpenError> {
        Ok(Redis { link: Arc::new(Link::new(Address::parse(url)?)) })
    }
}

impl Store for Redis {
    fn open(&self, name: &str, policies: &[Policy]) -> Result<Arc<dyn Counts>, OpenError> {
        RedisCounts::open(self.link.clone(), name, policies)
    }

    fn describe(&self) -> String {
        self.link.address.to_string()
    }
}

impl fmt::Debug for Redis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes: Vec<_> = self.link.address.nodes.iter().map(ToString::to_string).collect();
        f.debug_struct("Redis").field("nodes", &nodes).finish_non_exhaustive()
    }
}
