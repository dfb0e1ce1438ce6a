//! The key under which attempts share a login.

use crate::parameters::Reading;
use std::net::SocketAddr;

/// Where a login goes.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct Target {
    pub(crate) reading: Reading,
    pub(crate) server: String,
    /// `None` for a Unix socket.
    pub(crate) ip: Option<SocketAddr>,
}
