//! Connecting and logging in: the way from a URL to a `Connection`. It starts at [`connector::open`].
//!
//! | file | job |
//! |---|---|
//! | `connector.rs` | tries the URL's servers and their addresses |
//! | `readings.rs` | chooses between the two readings of an ambiguous URL |
//! | `pending.rs` | keeps the logins in flight, and decides when one is replaced |
//! | `target.rs`, `progress.rs` | say where such a login goes, and how far it has got |
//! | `logins.rs` | backs off after rejected credentials |
//! | `handshake.rs` | runs one login at one address, with tokio-postgres |
//! | `tls.rs` | negotiates TLS and channel binding |
//! | `auth.rs` | rejects the authentication methods that `require_auth` forbids |
//! | `route.rs` | opens a socket, also for a cancel request |
//! | `stream.rs` | lends that socket to tokio-postgres for the login |

pub(crate) mod auth;
pub(crate) mod connector;
mod handshake;
pub(crate) mod logins;
pub(crate) mod pending;
mod progress;
mod readings;
pub(crate) mod route;
pub(crate) mod stream;
pub(crate) mod target;
pub(crate) mod tls;
