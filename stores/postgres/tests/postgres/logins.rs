//! How many sockets a process takes at a server that queues its logins or queries. The tests move tokio's clock.

use crate::{Direct, host_of, open, open_with_default_deadline, skip};
use ratelimit_core::AsKey;
use ratelimit_shared::StoreError;
use ratelimit_testkit::{PostgresServer, until};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, advance, pause, resume, sleep};
use tokio_postgres::{Client, Config, NoTls, SimpleQueryMessage};

const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];

/// Never answers a startup message, like a paused PgBouncer with `auth_query`.
struct Queue {
    host: String,
    /// Every socket on which a login has arrived, whether or not its client has left.
    logins: Arc<Mutex<Vec<TcpStream>>>,
}

impl Queue {
    async fn start(answers_tls_request: bool) -> Queue {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let queue = Queue { host: listener.local_addr().unwrap().to_string(), logins: Arc::default() };
        let logins = Arc::clone(&queue.logins);
        tokio::spawn(async move {
            loop {
                let (mut socket, logins) = (listener.accept().await.unwrap().0, Arc::clone(&logins));
                tokio::spawn(async move {
                    let mut start = [0; 8];
                    socket.read_exact(&mut start).await?;
                    if start == SSL_REQUEST && answers_tls_request {
                        socket.write_all(b"N").await?;
                        socket.read_exact(&mut start).await?;
                    }
                    logins.lock().unwrap().push(socket);
                    std::io::Result::Ok(())
                });
            }
        });
        queue
    }

    fn count(&self) -> usize {
        self.logins.lock().unwrap().len()
    }

    /// Makes a call and a `clear` each second, each with a new store. Returns how the last call fails.
    async fn use_for_three_minutes(&self, query: &str) -> StoreError {
        pause();
        let url = format!("postgres://app@{}/app?{query}", self.host);
        let check = || tokio::spawn(open_with_default_deadline(&url, "5/day").decide("ada".as_key(), None, 1, true));
        check();
        until("the first login has arrived", async || self.count() > 0).await;
        let mut last = check();
        let began = Instant::now();
        for second in 0..180 {
            if second < 165 {
                last = check();
                tokio::spawn(open_with_default_deadline(&url, "5/day").clear());
            }
            // Each sleep gives the runtime, which has one thread, a turn.
            for _ in 0..8 {
                sleep(Duration::from_millis(1)).await;
            }
            advance(Duration::from_secs(second + 1).saturating_sub(began.elapsed())).await;
        }
        // A call expires by the real clock.
        resume();
        last.await.unwrap().unwrap_err()
    }
}

#[tokio::test]
async fn an_answered_login_is_replaced_once_in_three_minutes() {
    let queue = Queue::start(true).await;
    let failure = queue.use_for_three_minutes("").await;
    assert_eq!(failure, StoreError::exhausted(&failure));
    assert!(failure.to_string().contains("does not finish the login"), "{failure}");
    assert_eq!(queue.count(), 2);
}

#[tokio::test]
async fn without_tls_a_probe_finds_the_host_busy_and_the_login_is_replaced_once_a_minute() {
    let queue = Queue::start(true).await;
    let failure = queue.use_for_three_minutes("sslmode=disable").await;
    assert_eq!(failure, StoreError::exhausted(&failure));
    assert!((2..=6).contains(&queue.count()), "{} logins", queue.count());
}

#[tokio::test]
async fn a_silent_host_has_failed_and_its_logins_are_replaced_with_a_growing_pause() {
    let queue = Queue::start(false).await;
    let failure = queue.use_for_three_minutes("").await;
    // The last call ends with the login, or expires before that.
    assert!([StoreError::new(&failure).unexecuted(), StoreError::not_sent()].contains(&failure), "{failure:?}");
    assert!((8..=18).contains(&queue.count()), "{} logins", queue.count());
}

#[tokio::test]
#[ignore = "needs postgres"]
async fn other_hosts_are_tried_beside_a_kept_login() {
    let (queue, server) = (Queue::start(true).await, PostgresServer::start(&[]));
    let host = host_of(&server.url);
    let url = server.url.replace(host, &format!("{},{host}", queue.host));
    for remaining in [4, 3, 2] {
        let decision = open(&url, "sliding 5/day").decide("ada".as_key(), None, 1, true).await.unwrap();
        assert_eq!(decision.remaining, remaining);
    }
    assert_eq!(queue.count(), 1);
}

async fn connect(url: &str) -> Client {
    let socket = TcpStream::connect(host_of(url)).await.unwrap();
    let (client, driver) = url.parse::<Config>().unwrap().connect_raw(socket, NoTls).await.unwrap();
    tokio::spawn(driver);
    client
}

/// Returns how many of PgBouncer's clients are in a state.
async fn count_clients(console: &Client, state: &str) -> usize {
    let matches = |message: &&SimpleQueryMessage| match message {
        SimpleQueryMessage::Row(row) => row.get("database") == Some("postgres") && row.get("state") == Some(state),
        _ => false,
    };
    console.simple_query("SHOW CLIENTS").await.unwrap().iter().filter(matches).count()
}

/// Makes a call, and lets a second pass.
async fn call_and_skip(counts: &Arc<Direct>) {
    tokio::spawn(counts.decide("bob".as_key(), None, 1, false));
    sleep(Duration::from_millis(10)).await;
    skip(1).await;
}

#[tokio::test]
#[ignore = "needs pgbouncer"]
async fn a_pooler_that_queues_queries_loses_two_client_slots_and_a_third_after_a_minute() {
    let server = PostgresServer::start(&["--pooler"]);
    let counts = open_with_default_deadline(&server.url, "sliding 5/day");
    let check = || counts.decide("ada".as_key(), None, 1, true);
    let _ = check().await.unwrap();
    let console = connect(&server.url.replace("/postgres", "/pgbouncer")).await;
    console.batch_execute("PAUSE").await.unwrap();
    until("a second connection is queued", async || {
        tokio::spawn(counts.decide("bob".as_key(), None, 1, false));
        count_clients(&console, "waiting").await >= 2
    })
    .await;
    for _ in 0..20 {
        call_and_skip(&counts).await;
    }
    assert_eq!(count_clients(&console, "waiting").await, 2);
    skip(40).await;
    until("a third connection is queued", async || {
        tokio::spawn(counts.decide("bob".as_key(), None, 1, false));
        count_clients(&console, "waiting").await >= 3
    })
    .await;
    for _ in 0..60 {
        call_and_skip(&counts).await;
        skip(1).await;
    }
    let failure = check().await.unwrap_err();
    assert_eq!(failure, StoreError::exhausted(&failure));
    assert!(failure.to_string().contains("runs no query"), "{failure}");
    assert_eq!(count_clients(&console, "waiting").await, 3);
    console.batch_execute("RESUME").await.unwrap();
    until("the store decides", async || check().await.is_ok()).await;
}

/// After a failover behind the pooler, only a new connection would reach the new server.
#[tokio::test]
#[ignore = "needs pgbouncer"]
async fn a_connection_whose_query_a_pooler_has_sent_to_a_hung_server_is_replaced() {
    let server = PostgresServer::start(&["--pooler"]);
    let console = connect(&server.url.replace("/postgres", "/pgbouncer")).await;
    // Both sessions of the pool are open, with the store's settings.
    let url = format!("{}?application_name=ratelimit", server.url);
    let others = [connect(&url).await, connect(&url).await];
    for sql in ["BEGIN", "COMMIT"] {
        for other in &others {
            other.batch_execute(sql).await.unwrap();
        }
    }
    drop(others);
    server.run("-STOP");
    let counts = open_with_default_deadline(&server.url, "sliding 5/day");
    until("a third connection is queued", async || {
        call_and_skip(&counts).await;
        count_clients(&console, "waiting").await > 0
    })
    .await;
    server.run("-CONT");
}
