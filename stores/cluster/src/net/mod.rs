//! The connections of a process with the others of its cluster.
//!
//! | file | does |
//! |---|---|
//! | `service` | listens, dials and reads, in tasks |
//! | `hub`, `state` | connect node, connections and callers |
//! | `callers` | who waits for a reply, and whether the cluster is busy |
//! | `fork` | keeps the sockets from the child of a fork |
//! | `targets` | which address to dial, and when |
//! | `introduction`, `tls` | who the other end is, and whether it belongs to the cluster |
//! | `connection`, `frame` | what is sent, and its bytes |
//! | `members` | who is alive |
//! | `clock` | the time, and pauses of this process |
//! | `routes` | who can be reached, and through whom |

mod callers;
mod clock;
mod connection;
mod fork;
mod frame;
mod hub;
mod introduction;
mod members;
mod routes;
mod service;
mod state;
mod targets;
mod tls;

pub(crate) use connection::lock;
pub(crate) use hub::Hub;
pub(crate) use service::{Service, Settings};
pub(crate) use tls::{Certificates, Tls};
