//! TCP sockets.

use crate::above_standard_streams_async;
use socket2::{SockRef, TcpKeepalive};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpStream;

/// Opens a socket that sends at once, and has keepalive.
pub async fn connect_tcp(ip: SocketAddr) -> io::Result<TcpStream> {
    let socket = above_standard_streams_async(TcpStream::connect(ip)).await?;
    socket.set_nodelay(true)?;
    let keepalive = TcpKeepalive::new().with_time(Duration::from_secs(15)).with_interval(Duration::from_secs(5));
    SockRef::from(&socket).set_tcp_keepalive(&keepalive)?;
    // Keepalive sends no probe while data is unacknowledged, which then gets as long as the probes would take. Some
    // sandboxes lack the option.
    #[cfg(target_os = "linux")]
    let _ = SockRef::from(&socket).set_tcp_user_timeout(Some(Duration::from_secs(60)));
    Ok(socket)
}
