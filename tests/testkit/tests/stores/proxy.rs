//! A network with a delay.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc::channel;
use std::thread;
use std::time::{Duration, Instant};

/// Returns a port that leads to `port`, and adds this time to each round trip.
pub(crate) fn delayed(port: u16, round_trip: Duration) -> u16 {
    if round_trip.is_zero() {
        return port;
    }
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let own = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            // The handshake of TCP.
            thread::sleep(round_trip);
            if let Ok(server) = TcpStream::connect(("127.0.0.1", port)) {
                copy(client.try_clone().unwrap(), server.try_clone().unwrap(), round_trip / 2);
                copy(server, client, round_trip / 2);
            }
        }
    });
    own
}

fn copy(mut from: TcpStream, mut to: TcpStream, delay: Duration) {
    let (sender, receiver) = channel();
    thread::spawn(move || {
        let mut bytes = vec![0; 1 << 16];
        while let Ok(length @ 1..) = from.read(&mut bytes) {
            let _ = sender.send((Instant::now() + delay, bytes[..length].to_vec()));
        }
    });
    thread::spawn(move || {
        let _ = to.set_nodelay(true);
        for (due, bytes) in receiver {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            let _ = to.write_all(&bytes);
        }
        let _ = to.shutdown(Shutdown::Both);
    });
}
