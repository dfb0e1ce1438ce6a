//! The byte stream of a connection, which tokio-postgres borrows for the login.

use super::progress::{Progress, Stage};
use std::future::{Ready, ready};
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_postgres::tls::{ChannelBinding, TlsConnect, TlsStream};
use tokio_rustls::client;

pub(crate) trait Io: AsyncRead + AsyncWrite + Send {}

impl<T: AsyncRead + AsyncWrite + Send> Io for T {}

/// A socket with or without TLS.
pub(crate) struct Stream {
    pub(crate) io: Pin<Box<dyn Io>>,
    pub(crate) binding: Option<Vec<u8>>,
    /// The address of this end, if it is a TCP socket.
    pub(crate) local_address: Option<SocketAddr>,
    /// Is told of the first byte that the server sends.
    pub(crate) progress: Option<Progress>,
}

impl Stream {
    pub(crate) fn plain(socket: impl Io + 'static) -> Stream {
        Stream { io: Box::pin(socket), binding: None, local_address: None, progress: None }
    }

    pub(crate) fn tcp(socket: TcpStream) -> Stream {
        let local_address = socket.local_addr().ok();
        Stream { local_address, ..Stream::plain(socket) }
    }

    pub(crate) fn encrypted(socket: client::TlsStream<TcpStream>, binding: Option<Vec<u8>>) -> Stream {
        let local_address = socket.get_ref().0.local_addr().ok();
        Stream { io: Box::pin(socket), binding, local_address, progress: None }
    }

    #[cfg(not(unix))]
    pub(crate) fn unix(_: &str) -> Ready<io::Result<Stream>> {
        ready(Err(io::Error::other("this system has no Unix sockets; write postgres://host/db")))
    }

    #[cfg(unix)]
    pub(crate) async fn unix(path: &str) -> io::Result<Stream> {
        ratelimit_shared::above_standard_streams_async(tokio::net::UnixStream::connect(path)).await.map(Stream::plain)
    }
}

impl TlsStream for &mut Stream {
    fn channel_binding(&self) -> ChannelBinding {
        self.binding.clone().map_or_else(ChannelBinding::none, ChannelBinding::tls_server_end_point)
    }
}

impl AsyncRead for Stream {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, to: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = to.filled().len();
        let poll = self.io.as_mut().poll_read(context, to);
        if to.filled().len() > before
            && let Some(progress) = self.progress.take()
        {
            progress.reach(Stage::Answered);
        }
        poll
    }
}

impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.io.as_mut().poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io.as_mut().poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.io.as_mut().poll_shutdown(context)
    }
}

/// Hands tokio-postgres its stream unchanged, as if that were the result of a handshake.
pub(crate) struct Negotiated;

impl<S: TlsStream + Unpin> TlsConnect<S> for Negotiated {
    type Stream = S;
    type Error = io::Error;
    type Future = Ready<io::Result<S>>;

    fn connect(self, stream: S) -> Self::Future {
        ready(Ok(stream))
    }
}
