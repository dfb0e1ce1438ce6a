//! The plans example, on a server.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use ratelimit_any::Options;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

#[path = "../../../../examples/plans/plans.rs"]
mod example;

fn response_to(server: SocketAddr, headers: &str) -> String {
    let mut connection = TcpStream::connect(server).unwrap();
    write!(connection, "GET /api HTTP/1.1\r\nhost: test\r\nconnection: close\r\n{headers}\r\n").unwrap();
    let mut response = String::new();
    connection.read_to_string(&mut response).unwrap();
    response
}

#[test]
fn a_customer_gets_their_plan_and_a_missing_or_unknown_key_gets_a_401() {
    let quota = Options::new().address("memory://").name("quota").open_str("60/minute; 1000/month").unwrap();
    let runtime = Runtime::new().unwrap();
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let server = listener.local_addr().unwrap();
    runtime.spawn(axum::serve(listener, example::api(quota).unwrap()).into_future());

    for headers in ["", "x-api-key: unknown\r\n"] {
        let response = response_to(server, headers);
        assert!(response.starts_with("HTTP/1.1 401"), "{response}");
    }
    let response = response_to(server, "x-api-key: key-of-acme\r\n");
    assert!(response.starts_with("HTTP/1.1 200") && response.contains(";q=100000"), "{response}");
}
