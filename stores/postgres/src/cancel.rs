//! Cancels a statement. A server does not notice a closed socket while it waits for a lock or a synchronous standby, so
//! the session would stay.

use crate::errors::convert;
use crate::stream::{Negotiated, Stream};
use crate::tls::Security;
use ratelimit_shared::net::connect_tcp;
use std::io;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, duplex};
use tokio_postgres::CancelToken;

/// How a connection has reached its server. A cancel request goes the same way.
pub(crate) enum Route {
    Plain(SocketAddr),
    Tls(SocketAddr, String),
    #[cfg(unix)]
    Unix(String),
}

pub(crate) async fn cancel(token: CancelToken, route: &Route, security: &Security) -> io::Result<()> {
    let mut stream = match route {
        Route::Plain(ip) => Stream::plain(connect_tcp(*ip).await?),
        Route::Tls(ip, host) => {
            let mut socket = connect_tcp(*ip).await?;
            if !security.request(&mut socket).await? {
                return Err(io::Error::other("the server no longer has TLS"));
            }
            Stream { io: Box::pin(security.handshake(host, socket).await?.0), binding: None, is_encrypted: true }
        }
        #[cfg(unix)]
        Route::Unix(path) => Stream::unix(path).await?,
    };
    // tokio-postgres would close the socket at once. As libpq does, we wait until a pooler has forwarded the request.
    let (buffer, mut request) = duplex(1_024);
    token.cancel_query_raw(Stream::plain(buffer), Negotiated).await.map_err(convert)?;
    copy(&mut request, &mut stream).await?;
    stream.flush().await?;
    stream.read(&mut [0]).await.map(drop)
}
