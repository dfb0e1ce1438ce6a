//! The cluster store: exact rate limits shared by a few connected processes, without a server.
//!
//! The oldest process is the leader and makes all decisions; the others query it. If it exits, another takes over.
//!
//! To use it, open a `Handle` from the `ratelimit-any` crate with a `cluster://` URL, or pass a [`Cluster`] to that
//! crate's `Options::store`.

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

pub use cluster::Cluster;
pub use config::ClusterConfig;
pub use joined::leave_all;
pub use status::ClusterStatus;
