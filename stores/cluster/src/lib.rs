//! The cluster store: exact rate limits shared by a few connected processes, without a server.
//!
//! One process, usually the oldest, is the leader and makes all decisions; the others query it. If it exits, another
//! takes over.
//!
//! Applications use `ratelimit-any`, or the middleware `ratelimit-tower`, with the feature `cluster` and a
//! `cluster://` URL. `ratelimit-any` also re-exports [`Cluster`], for its `Options::store`.

mod book;
mod call;
mod cluster;
mod config;
mod counts;
mod joined;
mod net;
mod node;
mod options;
#[cfg(test)]
mod random;
mod status;
#[cfg(test)]
mod warnings;

pub use cluster::Cluster;
pub use config::ClusterConfig;
pub use joined::{leave_all, leave_all_async};
pub use status::ClusterStatus;
