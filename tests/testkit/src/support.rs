//! Ports and waits for tests that start servers.

use std::collections::VecDeque;
use std::net::{TcpListener, UdpSocket};
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// Returns a port for a server that a test is about to start, or to start again.
///
/// It is below the ephemeral range, where any outgoing connection could take it first. The UDP port of the same number
/// stays bound for the next 100 calls, so that test programs that run in parallel choose different ports.
///
/// # Panics
/// If no port is free.
pub fn free_port() -> u16 {
    static RESERVED: Mutex<(u16, VecDeque<UdpSocket>)> = Mutex::new((0, VecDeque::new()));
    let (last, reserved) = &mut *RESERVED.lock().expect("a port was free");
    // Clients of a finished test may still reconnect, so programs also start far apart.
    let first = (std::process::id() % 25) as u16 * 400;
    for _ in 0..10_000 {
        *last = (*last + 1) % 10_000;
        let address = ("127.0.0.1", 10_000 + (first + *last) % 10_000);
        if let Ok(socket) = UdpSocket::bind(address)
            && TcpListener::bind(address).is_ok()
        {
            reserved.truncate(100);
            reserved.push_front(socket);
            return address.1;
        }
    }
    unreachable!("no port from 10000 to 19999 is free")
}

/// Lets the runtime work until a condition holds.
///
/// # Panics
/// After a minute, with `what` in the message.
pub async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let start = Instant::now();
    while !holds().await {
        assert!(start.elapsed() < Duration::from_secs(60), "timed out waiting until {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
