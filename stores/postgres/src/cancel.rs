//! Cancels a statement. A server does not notice a closed socket while it waits for a lock or a synchronous standby, so
//! the session would stay.

use crate::connect::route::Route;
use crate::connect::stream::{Negotiated, Stream};
use crate::connect::tls::Security;
use crate::errors::convert;
use ratelimit_shared::net::connect_tcp;
use std::io;
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
use tokio_postgres::CancelToken;

pub(crate) async fn cancel(token: CancelToken, route: &Route, security: &Security) -> io::Result<()> {
    let mut stream = match route {
        Route::Tls(ip, host) => {
            let mut socket = connect_tcp(*ip).await?;
            if !security.request(&mut socket).await? {
                return Err(io::Error::other("the server no longer has TLS"));
            }
            Stream::encrypted(security.handshake(host, socket).await?.0, None)
        }
        route => route.connect().await?,
    };
    // tokio-postgres would close the socket at once. As libpq does, we wait until a pooler has forwarded the request.
    stream.write_all(&encode(&token).await?).await?;
    stream.flush().await?;
    stream.read(&mut [0]).await.map(drop)
}

/// Returns the process ID from the login's `BackendKeyData`. tokio-postgres reveals it only in a cancel request, after
/// the length and the request's code.
pub(crate) async fn process_id(token: &CancelToken) -> io::Result<u32> {
    let request = encode(token).await?;
    request.get(8..).unwrap_or_default().read_u32().await
}

/// Returns the bytes of a cancel request, without sending it.
async fn encode(token: &CancelToken) -> io::Result<Vec<u8>> {
    let (writer, mut reader) = duplex(1_024);
    token.cancel_query_raw(&mut Stream::plain(writer), Negotiated).await.map_err(convert)?;
    let mut request = Vec::new();
    reader.read_to_end(&mut request).await?;
    Ok(request)
}
