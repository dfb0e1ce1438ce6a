//! The plans example, on a server.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};

use ratelimit_any::{Handle, Options};
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

#[path = "../../../../examples/plans/plans.rs"]
mod example;

const ACME: &str = "x-api-key: key-of-acme\r\n";

fn response_to(server: SocketAddr, headers: &str) -> String {
    let mut connection = TcpStream::connect(server).unwrap();
    write!(connection, "GET /api HTTP/1.1\r\nhost: test\r\nconnection: close\r\n{headers}\r\n").unwrap();
    let mut response = String::new();
    connection.read_to_string(&mut response).unwrap();
    response
}

/// The example's server, and the limiters behind it.
struct Service {
    address: SocketAddr,
    rate: Handle,
    quota: Handle,
    _runtime: Runtime,
}

fn serve(name: &str) -> Service {
    let open = |limit: &str, policy: &str| {
        Options::new().address("memory://").name(&format!("{name}-{limit}")).open_str(policy).unwrap()
    };
    let (rate, quota) = (open("rate", "60/minute"), open("quota", "1000/month"));
    let runtime = Runtime::new().unwrap();
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let address = listener.local_addr().unwrap();
    runtime.spawn(axum::serve(listener, example::api(rate.clone(), quota.clone()).unwrap()).into_future());
    Service { address, rate, quota, _runtime: runtime }
}

#[test]
fn a_customer_gets_their_plan_and_a_missing_or_unknown_key_gets_a_401() {
    let service = serve("plans-authentication");
    for headers in ["", "x-api-key: unknown\r\n"] {
        let response = response_to(service.address, headers);
        assert!(response.starts_with("HTTP/1.1 401"), "{response}");
    }
    let response = response_to(service.address, ACME);
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    assert!(response.contains(";q=600;w=60") && response.contains(";q=100000"), "{response}");
}

#[test]
fn a_request_that_one_limit_denies_does_not_use_the_other() {
    let service = serve("plans-denials");
    for (denying, other) in [(&service.rate, &service.quota), (&service.quota, &service.rate)] {
        // Unlike a used-up window, a block cannot end during the test.
        let _ = denying.block("acme", 86_400_000).wait().unwrap();
        let response = response_to(service.address, ACME);
        assert!(response.starts_with("HTTP/1.1 429"), "{response}");
        assert_eq!(other.usage("acme").wait().unwrap()[0].used, 0);
        denying.reset("acme").wait().unwrap();
    }
}
