//! Servers that are up, but out of connections, memory or quota, or blocked by a script. The local fallback keeps the limit.

use crate::deadlines::under_allow;
use crate::tls::Certificates;
use crate::until;
use ratelimit_any::Handle;
use ratelimit_core::DecidedBy;
use ratelimit_testkit::free_port;
use ratelimit_testkit::redis::Server;
use redis::{Connection, cmd};
use std::io::Write;
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

const LIMIT: &str = "sliding 5/day";

/// Returns a connection that stays usable while the server rejects new ones.
fn fill_client_slots(server: &Server) -> Connection {
    let mut operator = redis::Client::open(server.url()).unwrap().get_connection().unwrap();
    cmd("CONFIG").arg(&["SET", "maxclients", "1"]).exec(&mut operator).unwrap();
    operator
}

/// Asserts that the fallback decides a burst, further checks and a waiting call.
async fn assert_limited_locally(limiter: &Handle) {
    let mut decisions = limiter.check_many(&["ada"; 50], 1).await.unwrap();
    for _ in 0..400 {
        decisions.push(limiter.check("ada").await);
    }
    assert_eq!(decisions.iter().filter(|decision| decision.is_allowed()).count(), 5);
    assert_eq!((limiter.stats().busy, limiter.stats().failed), (450, 0));
    let waited = limiter.consume("eve", 1, Some(Duration::from_secs(5))).await.unwrap();
    assert_eq!((waited.is_allowed(), waited.decided_by), (true, DecidedBy::Local));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs redis"]
async fn a_server_at_maxclients_is_busy_and_gets_few_connections() {
    let (bus, certificates) = (free_port().to_string(), Certificates::new());
    for (url, options) in [
        ("redis://ADDRESS", &[][..]),
        ("redis://limits:password@ADDRESS", &[]),
        ("rediss://ADDRESS", &[]),
        ("redis+cluster://ADDRESS", &["--cluster-enabled", "yes", "--cluster-port", &bus]),
    ] {
        let (server, tls_port) = certificates.serve("redis-server", options);
        server.add_documented_user();
        server.run("CLUSTER ADDSLOTSRANGE 0 16383");
        let mut operator = fill_client_slots(&server);
        let address = match url.starts_with("rediss") {
            true => format!("127.0.0.1:{tls_port}?{}", certificates.options()),
            false => format!("127.0.0.1:{}", server.port),
        };
        let limiter = under_allow(&url.replace("ADDRESS", &address), LIMIT);
        assert_limited_locally(&limiter).await;
        cmd("CONFIG").arg(&["SET", "maxclients", "100"]).exec(&mut operator).unwrap();
        let rejected = server.number("rejected_connections:");
        assert!((1..100).contains(&rejected), "{url}: {rejected} connections");
        until("the server decides", async || !limiter.check("bob").await.degraded).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs redis"]
async fn a_hung_sentinel_does_not_hide_that_the_primary_is_full() {
    let (primary, hung) = (Server::start("redis-server", &[]), TcpListener::bind("127.0.0.1:0").unwrap());
    let sentinel = Server::start_sentinel("redis-server", &primary);
    let _operator = fill_client_slots(&primary);
    let url = format!("redis+sentinel://{},127.0.0.1:{}/main", hung.local_addr().unwrap(), sentinel.port);
    assert_limited_locally(&under_allow(&url, LIMIT)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs redis"]
async fn the_rejection_is_read_although_the_login_cannot_be_written() {
    let directory = tempfile::tempdir().unwrap();
    let socket = directory.path().join("redis.sock").display().to_string();
    let server = Server::start("redis-server", &["--unixsocket", &socket]);
    let _operator = fill_client_slots(&server);
    for _ in 0..100 {
        assert_eq!(
            under_allow(&format!("unix://{socket}?db=1"), LIMIT).check("ada").await.decided_by,
            DecidedBy::Local
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs redis"]
async fn a_server_that_runs_an_endless_script_is_busy() {
    let server = Server::start("redis-server", &["--lua-time-limit", "1"]);
    // With a database, the login is rejected instead of the calls.
    let limiters = ["", "/1"].map(|database| under_allow(&(server.url() + database), LIMIT));
    let mut other = TcpStream::connect(("127.0.0.1", server.port)).unwrap();
    other.write_all(b"EVAL \"while true do end\" 0\r\n").unwrap();
    let mut operator = redis::Client::open(server.url()).unwrap().get_connection().unwrap();
    until("the script runs", async || cmd("PING").exec(&mut operator).is_err()).await;
    for limiter in &limiters {
        assert_limited_locally(limiter).await;
    }
    cmd("SCRIPT").arg("KILL").exec(&mut operator).unwrap();
    for limiter in &limiters {
        until("the server decides", async || !limiter.check("bob").await.degraded).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn other_servers_that_are_out_of_memory_or_quota_are_busy() {
    for error in [
        // Dragonfly.
        "ERR Out of memory",
        "ERR Error running script (call to 0123): @user_script:9: -ERR Out of memory",
        // Memorystore, and any other wording of that code.
        "OOM command not allowed under OOM prevention.",
        "OOM no space left",
        // Upstash.
        "ERR This database has reached current Fixed plan limits. Please upgrade manually",
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("redis://{}", listener.local_addr().unwrap());
        let serve = move |mut stream: TcpStream| {
            let mut parser = redis::Parser::new();
            while let Ok(command) = parser.parse_value(&stream) {
                let is_script = format!("{command:?}").contains("EVAL");
                let reply = if is_script { format!("-{error}\r\n") } else { "+OK\r\n".into() };
                let _ = stream.write_all(reply.as_bytes());
            }
        };
        thread::spawn(move || {
            listener.incoming().flatten().for_each(|stream| drop(thread::spawn(move || serve(stream))))
        });
        assert_limited_locally(&under_allow(&url, LIMIT)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_charge_whose_connection_breaks_after_another_was_out_of_memory_is_not_resent() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let limiter = under_allow(&format!("redis://{}", listener.local_addr().unwrap()), LIMIT);
    let keys = Arc::new(Mutex::new(Vec::new()));
    let received = Arc::clone(&keys);
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut parser = redis::Parser::new();
            while let Ok(command) = parser.parse_value(&stream) {
                let command = format!("{command:?}");
                let key = ["full-key", "cut-key", "last-key"].into_iter().find(|key| command.contains(key));
                received.lock().unwrap().extend(key);
                if key == Some("cut-key") {
                    break;
                }
                let _ = stream.write_all(if key.is_some() { b"-OOM no space left\r\n" } else { b"+OK\r\n" });
            }
        }
    });
    let count = |key| keys.lock().unwrap().iter().filter(|it| **it == key).count();
    assert!(limiter.check("full-key").await.degraded);
    for key in ["cut-key", "last-key"] {
        assert!(limiter.charge(key, 1).await.unwrap().degraded);
    }
    // Resends are FIFO.
    until("the last charge is resent", async || count("last-key") > 1).await;
    assert_eq!(count("cut-key"), 1);
}
