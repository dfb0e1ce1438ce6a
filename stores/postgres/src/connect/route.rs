//! The way to a server.

use super::stream::Stream;
use ratelimit_shared::net::connect_tcp;
use std::io;
use std::net::SocketAddr;

/// How a connection reaches its server. A cancel request goes the same way.
#[derive(Clone)]
pub(crate) enum Route {
    Plain(SocketAddr),
    /// With the name in the certificate. Before a login, it stands for whatever `sslmode` leads to.
    Tls(SocketAddr, String),
    Unix(String),
}

impl Route {
    pub(crate) fn ip(&self) -> Option<SocketAddr> {
        match self {
            Route::Plain(ip) | Route::Tls(ip, _) => Some(*ip),
            Route::Unix(_) => None,
        }
    }

    /// Opens a socket, without TLS.
    pub(crate) async fn connect(&self) -> io::Result<Stream> {
        match self {
            Route::Plain(ip) | Route::Tls(ip, _) => connect_tcp(*ip).await.map(Stream::tcp),
            Route::Unix(path) => Stream::unix(path).await,
        }
    }
}
