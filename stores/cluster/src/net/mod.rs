//! The network layer: a process's connections to its peers.
//!
//! | file | responsibility |
//! |---|---|
//! | `service` | listens, dials and reads, in tasks |
//! | `hub`, `state` | connect node, connections and callers |
//! | `callers` | the pending calls, and whether the cluster is busy |
//! | `fork` | keeps the child of a fork from inheriting the sockets |
//! | `lookups` | resolves the listed names |
//! | `targets` | which address to dial, and when |
//! | `introduction`, `tls` | the handshake and authentication |
//! | `credentials`, `renewal` | the current certificate for each new connection |
//! | `certificate_error` | why a certificate was rejected |
//! | `connection`, `frame` | buffering and framing |
//! | `members` | membership and failure detection |
//! | `clock` | the time, and pauses of this process |
//! | `routes` | who can be reached, and through whom |
//! | `bypass` | replaces a silent connection by a relay before calls time out |
//! | `roster` | who is missing, for the status and the log |

mod bypass;
mod callers;
mod certificate_error;
mod clock;
mod connection;
mod credentials;
mod fork;
mod frame;
mod hub;
mod introduction;
mod lookups;
mod members;
mod renewal;
mod roster;
mod routes;
mod service;
mod state;
mod targets;
#[cfg(test)]
mod test_ca;
mod tls;

pub(crate) use connection::lock;
pub(crate) use credentials::{Credentials, Renew};
pub(crate) use hub::Hub;
pub(crate) use lookups::system_resolver;
pub(crate) use renewal::{CertificateFiles, LastGood, read_value, rereadable};
pub(crate) use service::{Service, Settings};
pub(crate) use tls::{Certificates, Tls};
