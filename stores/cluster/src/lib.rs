//! Exact rate limits that a few connected processes share without a server.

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

pub use cluster::Cluster;
pub use config::ClusterConfig;
pub use joined::leave_all;
